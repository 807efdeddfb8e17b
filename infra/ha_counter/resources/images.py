"""The container images: how they are built and delivered, and how pods refer to them."""

import base64
import json
import os
from collections.abc import Mapping, Sequence
from typing import cast

import pulumi
import pulumi_docker as docker
from pulumi_kubernetes.core import v1 as core
from pulumi_kubernetes.meta.v1 import ObjectMetaArgs

from ha_counter.checks.platform import detect_platform, node_selector
from ha_counter.config.outputs import cluster_address, resolved
from ha_counter.config.settings import Settings, needed_images
from ha_counter.kube.image_loader import load_into_nodes
from ha_counter.resources.shared import labels, unprotected
from ha_counter.source import SOURCE


class Images(pulumi.ComponentResource):
    """The images of all workloads.

    Attributes:
        references: The image reference for each workload's pods. If this program builds the image, the reference
            changes exactly when the content does, which triggers a rollout.
        node_selector: Labels of the nodes that the images are for.
    """

    def __init__(self, settings: Settings, cluster: pulumi.Input[str], opts: pulumi.ResourceOptions) -> None:
        """`cluster` is a value that changes when the cluster is replaced by a new one."""
        super().__init__("ha-counter:index:Images", "images", None, unprotected(opts))
        self._settings = settings
        needed = needed_images(settings["snapshot_volume"])
        is_built = settings["image_delivery"] != "existing"
        platform = resolved(settings, lambda plain: plain["platform"] or (detect_platform(plain) if is_built else None))
        # The platform is not secret, even if it was detected with a secret kubeconfig.
        self._platform = pulumi.Output.unsecret(pulumi.Output.from_input(platform))
        if not is_built:
            texts = cast(Mapping[str, str], settings)
            self.references = {image: pulumi.Output.from_input(texts[f"{image}_image"]) for image in needed}
        elif settings["image_delivery"] == "push":
            self.references = {image: self._push(image) for image in needed}
        else:
            self.references = self._load(needed, cluster)
        self.node_selector: pulumi.Output[Mapping[str, str]] = self._platform.apply(node_selector)
        self.register_outputs({**self.references})

    def _push(self, image: str) -> pulumi.Output[str]:
        registry, user = pulumi.Output.from_input(self._settings["registry"]), self._settings["registry_user"]
        server = registry.apply(_server_of)
        password = pulumi.Output.secret(self._settings["registry_password"])
        account = docker.RegistryArgs(server=server, username=user, password=password)
        name = pulumi.Output.concat(registry, f"/ha-counter-{image}")
        return self._build(image, name, registry=account if user else None).repo_digest

    def _load(self, needed: Sequence[str], cluster: pulumi.Input[str]) -> dict[str, pulumi.Output[str]]:
        """Build the images, and copy them into the nodes, which are on this machine.

        The stack records the copied images only after the copy succeeds, so the next run retries a failed copy. Nodes
        that join later don't get the images. The kubelets delete old images. (`pulumi.dynamic` can't be used here,
        because its plugin does not find the virtual environment of a program in a subfolder.)
        """

        async def copy(change: pulumi.ResourceHookArgs) -> None:
            new, old = ((inputs or {"input": {}})["input"] for inputs in (change.new_inputs, change.old_inputs))
            copied_before = old.get("images", []) if old.get("cluster") == new.get("cluster") else []
            missing = [image for image in new["images"] if image not in copied_before]
            if address := await cluster_address(self._settings):
                kubeconfig, context = address
                load_into_nodes(missing, context, kubeconfig)

        tags = {image: self._build_and_tag(image) for image in needed}
        # All images are copied at once, because they share most of their layers.
        copied = pulumi.Stash(
            "images-in-nodes",
            input={"images": [*tags.values()], "cluster": cluster},
            opts=pulumi.ResourceOptions(
                parent=self, hooks=pulumi.ResourceHookBinding(before_create=[copy], before_update=[copy])
            ),
        )
        # Each workload waits until all images are copied, but is rolled out again only when its own image changes.
        return {image: pulumi.Output.all(tag, copied.urn).apply(lambda both: both[0]) for image, tag in tags.items()}

    def _build_and_tag(self, image: str) -> pulumi.Output[str]:
        """Build an image, and give it a tag that is derived from its content."""
        name = f"ha-counter-{image}"
        # An image that was not pushed has no digest, so `repo_digest` is Docker's image ID. Nodes can't look up images
        # by that ID, so the ID is turned into a tag. A node that already has the tag doesn't try to pull it.
        image_id = self._build(image, name, skip_push=True).repo_digest
        image_id = image_id.apply(lambda digest: digest or "")  # a unit test's mocks may return none
        return docker.Tag(
            image,
            source_image=image_id,
            target_image=image_id.apply(lambda digest: f"{name}:{digest.removeprefix('sha256:')[:16]}"),
            opts=pulumi.ResourceOptions(parent=self),
        ).target_image

    def _build(
        self,
        image: str,
        name: pulumi.Input[str],
        *,
        registry: docker.RegistryArgs | None = None,
        skip_push: bool | None = None,
    ) -> docker.Image:
        return docker.Image(
            image,
            image_name=pulumi.Output.concat(name, f":{pulumi.get_stack()}"),  # pods don't use this tag
            # Relative paths keep Pulumi's state the same wherever the repository is checked out.
            build=docker.DockerBuildArgs(
                context=os.path.relpath(SOURCE),
                dockerfile=os.path.relpath(SOURCE / "Dockerfile"),
                target=image,
                platform=self._platform,
            ),
            registry=registry,
            skip_push=skip_push,
            opts=pulumi.ResourceOptions(parent=self),
        )


def make_pull_secrets(
    name: str, settings: Settings, namespace: pulumi.Input[str], opts: pulumi.ResourceOptions
) -> list[pulumi.Output[str]]:
    """Declare an image pull Secret, and return its name in a list. The list is empty if the registry needs no
    credentials.

    Pulumi auto-names the Secret, so a new password gets a new Secret, which triggers a rollout of the pods.
    """
    if not settings["registry_user"]:
        return []
    secret = core.Secret(
        name,
        metadata=ObjectMetaArgs(namespace=namespace, labels=labels("registry-login", "images")),
        type="kubernetes.io/dockerconfigjson",
        data={".dockerconfigjson": pulumi.Output.secret(resolved(settings, _docker_config))},
        opts=unprotected(opts),
    )
    return [secret.metadata.name]


def _server_of(registry: str) -> str:
    return registry.partition("/")[0]


def _docker_config(settings: Settings) -> str:
    user, password = settings["registry_user"], settings["registry_password"]
    account = {"username": user, "password": password, "auth": _base64(f"{user}:{password}")}
    return _base64(json.dumps({"auths": {_server_of(settings["registry"]): account}}))


def _base64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()
