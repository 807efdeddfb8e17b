"""Small programs for the engine, and functions to run them in tests."""

from contextvars import Context

import pytest
from pulumi.runtime.settings import SETTINGS

from ha_counter.errors import CommandError

CLUSTER = """
import pulumi
import pulumi_docker as docker
import pulumi_kubernetes as k8s

cluster = pulumi.ResourceOptions(provider=k8s.Provider("cluster", context="test", kubeconfig="/kubeconfig"))
namespace = k8s.core.v1.Namespace("namespace", metadata={"name": "app"}, opts=cluster)
inside = {"namespace": namespace.metadata.name}
"""

NAMED = """
named = k8s.core.v1.ConfigMap("named", metadata={"name": "settings", **inside}, data={"key": "value"}, opts=cluster)
"""

UNNAMED = """
unnamed = k8s.core.v1.ConfigMap("unnamed", metadata=inside, data={"key": "value"}, opts=cluster)
"""

SERVICE = """
service = k8s.core.v1.Service(
    "web",
    metadata={"name": "web", **inside},
    spec=k8s.core.v1.ServiceSpecArgs(
        type="NodePort", ports=[k8s.core.v1.ServicePortArgs(port=8080, target_port="http", node_port=30180)]
    ),
    opts=cluster,
)
pulumi.export("nodeport", service.spec.ports[0].node_port)
pulumi.export("address", service.spec.cluster_ip.apply(lambda address: f"http://{address}"))
"""

AFTER_SERVICE = NAMED.replace('"value"', "service.spec.cluster_ip")

IMAGE = """
image = docker.Image(
    "image",
    image_name="registry.example.com/web:test",
    build=docker.DockerBuildArgs(context="..", dockerfile="../Dockerfile", target="web"),
)
"""

DEPLOYMENT = """
class Web(pulumi.ComponentResource):
    def __init__(self, name, image, opts):
        super().__init__("test:index:Web", name, None, opts)
        self.deployment = k8s.apps.v1.Deployment(
            "web",
            metadata={"name": "web", **inside},
            spec={
                "replicas": 2,
                "selector": {"match_labels": {"app": "web"}},
                "template": {
                    "metadata": {"labels": {"app": "web"}},
                    "spec": {"containers": [{"name": "web", "image": image}]},
                },
            },
            opts=pulumi.ResourceOptions(parent=self),
        )
        self.register_outputs({})


web = Web("web", image.repo_digest, cluster)
"""

EVERYTHING = (CLUSTER, NAMED, UNNAMED, SERVICE, IMAGE, DEPLOYMENT)


def run_isolated(call):
    """Call a function without the state of previous runs, which Pulumi keeps in context variables."""

    def without_outputs():
        # Reset `outputs`, because all contexts share its default value, which keeps the outputs of failed runs. Its
        # type depends on the Pulumi version.
        SETTINGS.outputs = type(SETTINGS.outputs)()
        return call()

    return Context().run(without_outputs)


def error_of(up, config):
    with pytest.raises(CommandError) as error:
        up(config)
    return str(error.value)
