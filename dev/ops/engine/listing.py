"""A list of all resources that the program registers, for manifests and diagrams. It needs no build and no cluster.

Values that are known only after a build or a deployment, and those in Secrets, are replaced by variables like
${COUNTER_DIGEST}, which shells and `envsubst` can fill in.
"""

import re
from dataclasses import dataclass, field, replace

from ops.engine.certificates import OUTPUTS
from ops.engine.objects import named_object
from ops.engine.program import Json, Resource, ResourceHandler, run
from ops.stack_config import PROJECT, StackConfig


@dataclass
class Listing(ResourceHandler):
    """All resources in dependency order, and a description of each variable's value."""

    stack: str
    resources: list[Resource] = field(default_factory=list)
    variables: dict[str, str] = field(default_factory=dict)

    @property
    def objects(self) -> list[Json]:
        """The Kubernetes objects."""
        return [resource.inputs for resource in self.resources if resource.type.startswith("kubernetes:")]

    def make(self, resource: Resource) -> Json:
        inputs = resource.inputs
        if resource.type == "kubernetes:core/v1:Secret":
            inputs["data"] = {
                key: self._add_variable(resource.name, key, f"the secret `{key}` of `{resource.name}`, in base64")
                for key in inputs["data"]
            }
        if resource.type.startswith("kubernetes:"):
            inputs = named_object(self.stack, resource.type, resource.name, inputs)
        self.resources.append(replace(resource, inputs=inputs))
        return {**inputs, **self._extra_outputs(resource, inputs)}

    def _extra_outputs(self, resource: Resource, inputs: Json) -> Json:
        """Return the outputs that are not among the inputs."""
        name = resource.name
        if resource.type == "docker:index/image:Image":
            if inputs.get("skipPush"):
                # The program cuts the ID to 16 characters, so the variable must not be longer.
                return {"repoDigest": self._add_variable(name, "ID", f"the tag of the image `{name}` on the nodes")}
            digest = self._add_variable(name, "DIGEST", f"sha256:... of the image `{name}`, which `docker push` prints")
            return {"repoDigest": f"{inputs['imageName'].rpartition(':')[0]}@{digest}"}
        if resource.type == "kubernetes:core/v1:Service":
            metadata = inputs["metadata"]
            command = f"kubectl get service {metadata['name']} --namespace {metadata['namespace']}"
            address = self._add_variable(metadata["name"], "IP", f"{command} --output 'jsonpath={{.spec.clusterIP}}'")
            return {"spec": {"clusterIP": address, **inputs["spec"]}}
        if resource.type.startswith("tls:"):
            return dict.fromkeys(OUTPUTS, name)
        if resource.type == "pulumi:index:Stash":
            return {"output": inputs["input"]}
        return {}

    def _add_variable(self, name: str, suffix: str, description: str) -> str:
        variable = "${" + re.sub(r"[^A-Z0-9]+", "_", f"{name}_{suffix}".upper()).strip("_") + "}"
        self.variables[variable] = description
        return variable


def list_resources(config: StackConfig) -> Listing:
    """List what the program registers for a stack. Raises CommandError with the program's error."""
    listing = Listing(config.stack)
    # Keep the program from querying a cluster for the namespace's owner or the nodes' platform. Nothing is built, so
    # any platform will do.
    offline = {f"{PROJECT}:kubeconfig": "/nonexistent", f"{PROJECT}:platform": config["platform"] or "linux/any"}
    run(replace(config, values={**config.values, **offline}), listing)
    listing.resources.sort(key=lambda resource: (resource.depth, resource.type.rpartition(":")[2], resource.name))
    return listing
