"""The deployment of each resource that the program registers.

Like Pulumi's own engine, the deployer builds images, creates and updates objects, waits for rollouts, and returns the
live values as outputs. Unlike Pulumi's engine, it sends all objects to one cluster regardless of their provider, and
never replaces an object that can't be updated in place.

In a dry run, the deployer uses server-side dry runs, and changes nothing in the cluster. Values that only a real run
can provide, like the address of a new Service, are then unknown to the program.
"""

import threading
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from pulumi.runtime.rpc import UNKNOWN

from ha_counter.checks.permissions import describe_missing_permission
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Object, describe
from ha_counter.resources.update_strategy import FIELD_MANAGER_OUTPUT
from local import docker_images
from ops.engine import certificates, objects, rollout
from ops.engine.certificates import CertificateStore
from ops.engine.changes import ChangeReport, differences
from ops.engine.program import Json, Resource, ResourceHandler
from tools.kube.kube import Kube, delete_and_wait


@dataclass
class Deployer(ResourceHandler):
    """Deploys the program's resources.

    Attributes:
        previous_stash: The `stash` of the last successful run.
        certificates: The saved keys and certificates.
        stash: The first and the last value of each Stash (`output`, `input`), by name.
        object_names: The names of all objects in the program, as messages show them.
    """

    kube: Kube
    stack: str
    change_report: ChangeReport
    previous_stash: Mapping[str, Json]
    certificates: CertificateStore
    stash: dict[str, Json] = field(default_factory=dict)
    object_names: set[str] = field(default_factory=set)
    build_lock: threading.Lock = field(default_factory=threading.Lock)
    progress: rollout.Progress = field(default_factory=rollout.Progress)

    def make(self, resource: Resource) -> Json:
        inputs = resource.inputs
        if resource.type.startswith("kubernetes:"):
            return self._deploy_object(resource)
        if resource.type.startswith("tls:"):
            return {**inputs, **self._make_certificate(resource)}
        if resource.type == "docker:index/image:Image":
            return {**inputs, "repoDigest": self._build_image(inputs)}
        if resource.type == "docker:index/tag:Tag":
            if not self.dry_run:
                docker_images.docker_client().images.get(inputs["sourceImage"]).tag(inputs["targetImage"])
            return inputs
        if resource.type == "pulumi:index:Stash":
            return self._update_stash(resource)
        if resource.type == "pulumi:providers:kubernetes" or not resource.options.custom:
            return {}  # nothing to create: a component only groups its children
        raise CommandError(f"resource {resource.name}: this engine can't create a {resource.type}; use the Pulumi CLI")

    def _deploy_object(self, resource: Resource) -> Object:
        options = resource.options
        wanted = objects.named_object(self.stack, resource.type, resource.name, resource.inputs)
        # An object that outlives its stack is adopted by the next stack, as with Pulumi's own engine.
        if not options.retainOnDelete:
            wanted = objects.labeled_object(wanted, self.stack, resource.depth)
        self.object_names.add(describe(wanted))
        with self.change_report.track(describe(wanted)) as change:
            before = self.kube.get(wanted)
            if before is not None and not options.retainOnDelete:
                objects.require_ownership(before, self.stack)
            if before is not None and "deletionTimestamp" in before["metadata"]:
                if not self.dry_run:
                    delete_and_wait(self.kube, before)
                before = None
            if before is None:
                change.action = "created"
                for hook in options.hooks.before_create:
                    self.call_hook(hook, resource, None)
                live = _plan_new(wanted) if self.dry_run else self.kube.apply(wanted, objects.FIELD_MANAGER)
            elif wanted["kind"] == "Namespace" and describe_missing_permission(self.kube, wanted["metadata"]["name"]):
                live = before  # the program has warned, and Pulumi would not apply an unchanged namespace either
            else:
                for hook in options.hooks.before_update:  # always, because only the apply reveals a change
                    self.call_hook(hook, resource, None, {**before, FIELD_MANAGER_OUTPUT: objects.FIELD_MANAGER})
                wanted = _keep_ignored_fields(wanted, before, options.ignoreChanges)
                live = self.kube.apply(wanted, objects.FIELD_MANAGER, dry_run=self.dry_run)
                change.differences = differences(before, live, secret=wanted["kind"] == "Secret")
                change.action = "changed" if change.differences else "unchanged"
            if not self.dry_run:

                def report(state: str) -> None:
                    self.stop_if_failed()
                    if self.build_lock.locked():  # the pods may depend on pods whose image is still being built
                        self.progress.record()
                    change.report(state)

                rollout.wait(self.kube, live, report, self.progress)
        return live

    def _build_image(self, inputs: Json) -> str:
        """Build an image, and return the reference that pods use.

        A dry run also builds the image, because only the build shows whether the image changes.
        """
        name, registry = inputs["imageName"], inputs.get("registry")
        # Build one image at a time, so that the next build finds the shared stages in the builder's cache.
        with self.build_lock, self.change_report.track(f"image {name}") as change:
            self.stop_if_failed()
            change.report("building" if self.dry_run or inputs.get("skipPush") else "building and pushing")
            built = docker_images.build(name, inputs["build"])
            change.action = "built" if built.has_changed else "unchanged"
            if inputs.get("skipPush"):
                return str(built.image.id)
            if self.dry_run:
                return built.digest or UNKNOWN
            return built.push(registry and {"username": registry["username"], "password": registry["password"]})

    def _make_certificate(self, resource: Resource) -> Json:
        """Return the outputs of a key, a request or a certificate. In a dry run, new outputs are unknown."""
        with self.change_report.track(f"{resource.type.rpartition(':')[2]} {resource.name}") as change:
            outputs = self.certificates.find(resource.type, resource.name, resource.inputs)
            if outputs is None:
                change.action = "created"
                if self.dry_run:
                    return dict.fromkeys(certificates.OUTPUTS, UNKNOWN)
                outputs = self.certificates.make(resource.type, resource.name, resource.inputs)
        return outputs

    def _update_stash(self, resource: Resource) -> Json:
        """Save a Stash's first and last value. Before the last value changes, the program's hooks are called."""
        inputs, before = resource.inputs, self.previous_stash.get(resource.name)
        if before is not None and "input" in resource.options.ignoreChanges:
            inputs = {"input": before["input"]}
        if before is None or before["input"] != inputs["input"]:
            hooks = resource.options.hooks
            for hook in hooks.before_create if before is None else hooks.before_update:
                with self.change_report.track(resource.name) as change:
                    change.action = "changed" if before else "created"
                    change.differences = differences({"input": before["input"]}, inputs) if before else []
                    self.call_hook(hook, resource, before and {"input": before["input"]})
        self.stash[resource.name] = {**inputs, "output": before["output"] if before else inputs["input"]}
        return self.stash[resource.name]


def _keep_ignored_fields(wanted: Object, live: Object, ignored: Iterable[str]) -> Object:
    """Return the wanted object, but with the live values of the fields whose changes the program ignores.

    For labels and annotations, only the keys that this engine has applied are included.
    """
    managers = live["metadata"].get("managedFields", [])
    applied: Json = next(
        (each.get("fieldsV1", {}) for each in managers if each["manager"] == objects.FIELD_MANAGER), {}
    )
    for path in ignored:
        part, field = path.split(".")  # like `spec.replicas`
        value = live[part].get(field, {})
        if part == "metadata":
            own_keys = applied.get("f:metadata", {}).get(f"f:{field}", {})
            value = {key: text for key, text in value.items() if f"f:{key}" in own_keys}
        wanted = {**wanted, part: {**wanted[part], field: value}}
    return wanted


def _plan_new(planned: Object) -> Object:
    """Return the dry-run result for a new object. A Service's cluster IP is unknown until the Service is created."""
    if planned["kind"] != "Service":
        return planned
    return {**planned, "spec": {"clusterIP": UNKNOWN, **planned["spec"]}}
