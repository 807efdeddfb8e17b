"""The Kubernetes cluster that everything is made in, and the namespaces there, which outlive the stack."""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Literal, cast

import pulumi
from pulumi_kubernetes import Provider
from pulumi_kubernetes.core import v1 as core
from pulumi_kubernetes.meta.v1 import ObjectMetaArgs

from ha_counter.checks.inspection import NOT_ASKED, OWN_NAMESPACE, Inspection
from ha_counter.kube import Object
from ha_counter.kubeconfig import command_flags, is_content
from ha_counter.outputs import resolved
from ha_counter.settings import Settings, as_text, config_key, volume_size_problems

# The settings that can't change while a stack is deployed, each with the reason.
_FIXED = {
    "context": "a stack stays in its cluster",
    "namespace": "in another one the count would restart",
    "etcdTls": "the members' URLs depend on it; docs/upgrading.md shows how to move to TLS",
    "etcdStorage": "Kubernetes does not change the volumes of a StatefulSet",
    "etcdStorageClass": "Kubernetes does not change the volumes of a StatefulSet",
    "snapshotStorage": "the snapshots' volume is made only once",
    "snapshotStorageClass": "the snapshots' volume is made only once",
}

_MEMBER_VOLUME_KEYS = {"etcdStorage", "etcdStorageClass"}


def verified_context(
    settings: Settings, inspection: pulumi.Output[Inspection], parent: pulumi.Resource | None
) -> pulumi.Output[str]:
    """Return the kubeconfig's context to deploy to, once it is certain that no fixed setting has changed.

    Everything that is deployed needs the context, and so waits for this check. The stack remembers the values of its
    first deployment in a `Stash`, which keeps its first value until the stack is destroyed, and is known in previews.
    (Other ways don't work: `protect` would also refuse to destroy the stack, and the stack's own outputs, read through
    a `StackReference`, change even if the run was refused.)

    When the output is resolved, raises pulumi.RunError if a fixed setting of a live stack has changed.
    """
    values = {config_key(name): value for name, value in settings.items()}
    # The texts wait for the inspection, so that a stack remembers no value that it refuses.
    texts = pulumi.Output.all(inspection, pulumi.Output.all(**{key: values[key] for key in _FIXED})).apply(
        lambda both: {key: as_text(value) for key, value in both[1].items()}
    )
    # The settings of the snapshots' volume are remembered separately, because a stack may get that volume later.
    snapshot_keys = [key for key in _FIXED if key.startswith("snapshot")]
    stashed_keys = {"fixed-settings": [key for key in _FIXED if key not in snapshot_keys]}
    if settings["snapshot_volume"] == "server":
        stashed_keys["fixed-snapshot-settings"] = snapshot_keys
    elif settings["snapshot_volume"] == "claim" and not settings["snapshot_claim"]:
        stashed_keys["fixed-claim-settings"] = snapshot_keys

    async def refuse_for_new_stack(args: pulumi.ResourceHookArgs) -> None:
        """Raise ValueError if the kubeconfig lacks the context, volumes are too small, or the namespace is taken.

        Otherwise, the stack would remember the wrong values.
        """
        known_texts, inspected = await texts.future(), await inspection.future()
        if known_texts is None or inspected is None:
            return  # in a preview
        # Only new volumes are checked, because the size of an existing one can't change. The members' volumes exist
        # if a live stack gets the NFS server later. The snapshots' claim exists if an earlier release has made it.
        problems = []
        if args.name == "fixed-settings":
            problems = [*volume_size_problems(known_texts), *inspected.problems_of_new_stack]
        elif args.name == "fixed-snapshot-settings":
            problems = [*volume_size_problems(_only(snapshot_keys, known_texts))]
        if problems:
            raise ValueError("\n  ".join(problems))

    hook = pulumi.ResourceHook("context", refuse_for_new_stack, pulumi.ResourceHookOptions(on_dry_run=True))
    opts = pulumi.ResourceOptions(parent=parent, hooks=pulumi.ResourceHookBinding(before_create=[hook]))
    stashes: list[pulumi.Stash] = []
    for name, keys in stashed_keys.items():
        # The second stash waits for the first, whose hook reports all problems of a new stack at once.
        after = pulumi.ResourceOptions.merge(opts, pulumi.ResourceOptions(depends_on=list(stashes)))
        stashes.append(pulumi.Stash(name, input=texts.apply(partial(_only, keys)), opts=after))
    stashed = (stash.output for stash in stashes)
    return pulumi.Output.all(texts, inspection, *stashed).apply(lambda each: _context_if_unchanged(*each))


def _only(keys: Sequence[str], texts: Mapping[str, str]) -> dict[str, str]:
    return {key: texts[key] for key in keys}


def _context_if_unchanged(texts: Mapping[str, str], inspection: Inspection, *stashed: Mapping[str, str]) -> str:
    deployed = {"etcdTls": "false"}  # in stacks that are older than this setting
    for values in stashed:
        deployed.update(values)
    # A stack that was deployed to the current context may name one later, if that leads to its count.
    if not deployed.get("context") and inspection.has_count:
        deployed["context"] = texts["context"]
    changed = [key for key in _FIXED if texts[key] != deployed.get(key, texts[key])]
    if changed:
        problems = [
            f"{key} is {texts[key]!r}: it must stay {deployed[key]!r}, because {_FIXED[key]}" for key in changed
        ]
        advice = _advice_for_change(changed, {**texts, **deployed}, texts)
        raise pulumi.RunError("\n  ".join([f"A live stack can't be changed like this. {advice}", *problems]))
    return texts["context"]


def _advice_for_change(changed: Sequence[str], old: Mapping[str, str], new: Mapping[str, str]) -> str:
    """Return how to get the new values of fixed settings without losing the count."""
    old_flags, new_flags = (command_flags(each["context"], each["namespace"]) for each in (old, new))
    if _MEMBER_VOLUME_KEYS.issuperset(changed):
        way = (
            "run `pulumi destroy`, which keeps the volumes, deploy again, and run `ha-counter replace-member N "
            f"{old_flags}` for each member (docs/operations.md#other-volumes-for-the-members)"
        )
    else:
        way = (
            f"move it to a new stack with `ha-counter export FILE {old_flags}` and `ha-counter restore --file FILE "
            f"{new_flags}` (docs/operations.md#moving-to-another-cluster)"
        )
    advice = f"Set the old values. To get the new ones and keep the count, {way}."
    if "context" in changed:
        advice += ' If the old cluster is lost, follow "The cluster is gone" (docs/recovery.md#the-cluster-is-gone).'
    return advice


def make_provider(
    name: str, settings: Settings, context: pulumi.Input[str], parent: pulumi.Resource | None, *, adopts: bool
) -> Provider:
    """Declare a provider, which makes objects in the cluster. With `adopts`, it takes over objects that exist."""
    kubeconfig = cast(pulumi.Input[str], resolved(settings, _provider_kubeconfig))
    identifier = resolved(settings, lambda plain: plain["context"] or None)
    return Provider(
        name,
        context=context,
        # With None, Pulumi would keep this machine's KUBECONFIG in the stack's state, and fail if that names several
        # files.
        kubeconfig=kubeconfig,
        # Otherwise Pulumi replaces everything once the kubeconfig has another address or authority for the cluster.
        cluster_identifier=identifier,
        # Otherwise Pulumi deletes a changed ConfigMap before it creates the new one, and pods can't start meanwhile.
        enable_config_map_mutable=None if adopts else True,
        # Otherwise every deployment fails once somebody has changed a field by hand, as `kubectl scale` does.
        enable_patch_force=None if adopts else True,
        upsert_existing_objects=True if adopts else None,
        opts=pulumi.ResourceOptions(parent=parent),
    )


def _provider_kubeconfig(settings: Settings) -> pulumi.Input[str]:
    """Return the kubeconfig, as a secret if it is the file's content, which has credentials."""
    kubeconfig = settings["kubeconfig"]
    return pulumi.Output.secret(kubeconfig) if is_content(kubeconfig) else kubeconfig


def make_namespace(
    resource: str,
    name: pulumi.Input[str],
    pod_security: Literal["restricted", "privileged"],
    existing: pulumi.Output[Object | None],
    retained: pulumi.ResourceOptions,
) -> core.Namespace:
    """Declare a namespace. It outlives the stack, because deleting it would delete its volumes. The next deployment
    uses them again.

    In a new namespace, Kubernetes rejects pods that don't meet this Pod Security Standard
    (https://kubernetes.io/docs/concepts/security/pod-security-standards/), and warns about workloads that would create
    such pods. One that exists may have pods of others, so it only keeps what an earlier deployment gave it. `existing`
    is its metadata, or NOT_ASKED.
    """
    labels = {f"pod-security.kubernetes.io/{mode}": str(pod_security) for mode in ("enforce", "warn", "audit")}

    def metadata(plain_name: str, live: Object | None) -> ObjectMetaArgs:
        is_ours = live is None or OWN_NAMESPACE.items() <= live.get("annotations", {}).items()
        if not is_ours:
            return ObjectMetaArgs(name=plain_name)
        present = labels if live is None else live.get("labels", {})
        own_labels = dict(sorted(labels.items() & present.items()))
        return ObjectMetaArgs(name=plain_name, labels=own_labels or None, annotations=OWN_NAMESPACE)

    async def keep_metadata_if_not_asked(args: pulumi.ResourceTransformArgs) -> pulumi.ResourceTransformResult | None:
        """Keep Pulumi from removing what an earlier run has set. Only a transform's options can wait for an Output."""
        if await existing.future() != NOT_ASKED:
            return None
        args.opts.ignore_changes = ["metadata.labels", "metadata.annotations"]
        return pulumi.ResourceTransformResult(args.props, args.opts)

    computed = pulumi.Output.all(name, existing).apply(lambda both: metadata(*both))
    opts = pulumi.ResourceOptions.merge(retained, pulumi.ResourceOptions(transforms=[keep_metadata_if_not_asked]))
    return core.Namespace(resource, metadata=computed, opts=opts)
