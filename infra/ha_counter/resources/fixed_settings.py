"""The guard for the settings that can't change while a stack is deployed."""

from collections.abc import Mapping, Sequence
from functools import partial

import pulumi

from ha_counter.checks.inspection import Inspection
from ha_counter.config.keys import KEYS
from ha_counter.config.parsing import volume_size_problems
from ha_counter.config.rules import as_text
from ha_counter.config.settings import Settings, config_key
from ha_counter.kube.kubeconfig import command_flags
from ha_counter.resources.shared import unprotected

_FIXED = [name for name, key in KEYS.items() if key.fixed_because]

# These settings may grow (`volume_growth.py`), but their first values are stored, too.
_SIZES = ["etcdStorage", "snapshotStorage"]


def first_values(
    settings: Settings, inspection: pulumi.Output[Inspection], parent: pulumi.Resource | None
) -> pulumi.Output[Mapping[str, str]]:
    """Return the stack's first settings by config key, as an Output that resolves only if no fixed one has changed.

    The stack stores the values from its first deployment in a `Stash`, which keeps its first value until the stack is
    destroyed, and is known in previews. The alternatives don't work: `protect` would also block destroying the stack,
    and the stack's own outputs, read through a `StackReference`, change even if the update is rejected.

    Resolving the Output raises pulumi.RunError if a fixed setting of a live stack has changed.
    """
    values = {config_key(name): value for name, value in settings.items()}
    stored_keys = [*_FIXED, *_SIZES]
    # `texts` depends on the inspection, so that the stack never stores a value that the inspection rejects.
    texts = pulumi.Output.all(inspection, pulumi.Output.all(**{key: values[key] for key in stored_keys})).apply(
        lambda both: {key: as_text(value) for key, value in both[1].items()}
    )
    # The snapshot volume's settings have their own stash, because a stack may add that volume later.
    snapshot_keys = [key for key in stored_keys if key.startswith("snapshot")]
    stashed_keys = {"fixed-settings": [key for key in stored_keys if key not in snapshot_keys]}
    if settings["snapshot_volume"] == "server":
        stashed_keys["fixed-snapshot-settings"] = snapshot_keys
    elif settings["snapshot_volume"] == "claim" and not settings["snapshot_claim"]:
        stashed_keys["fixed-claim-settings"] = snapshot_keys

    async def refuse_for_new_stack(args: pulumi.ResourceHookArgs) -> None:
        """Raise ValueError if the kubeconfig lacks the context, volumes are too small, or the namespace is taken.

        Without this check, the stack would store the wrong values, and refuse to change them later.
        """
        known_texts, inspected = await texts.future(), await inspection.future()
        if known_texts is None or inspected is None:
            return  # in a preview
        # Check only the sizes of new volumes, because existing ones work as they are. When a live stack adds the NFS
        # server, the member volumes already exist. When `fixed-claim-settings` is created, an earlier release may
        # already have created the snapshot claim.
        problems = []
        if args.name == "fixed-settings":
            problems = [*volume_size_problems(known_texts), *inspected.problems_of_new_stack]
        elif args.name == "fixed-snapshot-settings":
            problems = [*volume_size_problems(_only(snapshot_keys, known_texts))]
        if problems:
            raise ValueError("\n  ".join(problems))

    hook = pulumi.ResourceHook("context", refuse_for_new_stack, pulumi.ResourceHookOptions(on_dry_run=True))
    hooks = pulumi.ResourceHookBinding(before_create=[hook])
    # Ignore later values, so that a rejected change leaves no trace in the stack's state.
    opts = unprotected(pulumi.ResourceOptions(parent=parent, hooks=hooks, ignore_changes=["input"]))
    stashes: list[pulumi.Stash] = []
    for name, keys in stashed_keys.items():
        # The second stash waits for the first, whose hook reports all problems of a new stack at once.
        after = pulumi.ResourceOptions.merge(opts, pulumi.ResourceOptions(depends_on=list(stashes)))
        stashes.append(pulumi.Stash(name, input=texts.apply(partial(_only, keys)), opts=after))
    stashed = (stash.output for stash in stashes)
    return pulumi.Output.all(texts, inspection, *stashed).apply(lambda each: _values_if_unchanged(*each))


def _only(keys: Sequence[str], texts: Mapping[str, str]) -> dict[str, str]:
    return {key: texts[key] for key in keys}


def _values_if_unchanged(
    texts: Mapping[str, str], inspection: Inspection, *stashed: Mapping[str, str] | None
) -> Mapping[str, str]:
    deployed = {"etcdTls": "false"}  # in stacks that are older than this setting
    for values in stashed:
        deployed.update(values or texts)  # a unit test's mocks may return no output
    # A stack that was deployed without `context` may set it later, provided that the named cluster has its record.
    if not deployed.get("context") and inspection.has_count:
        deployed["context"] = texts["context"]
    changed = [key for key in _FIXED if texts[key] != deployed.get(key, texts[key])]
    if changed:
        problems = [
            f"{key} is {texts[key]!r}: it must stay {deployed[key]!r}, because {KEYS[key].fixed_because}"
            for key in changed
        ]
        advice = _advice_for_change(changed, {**texts, **deployed}, texts)
        raise pulumi.RunError("\n  ".join([f"A live stack can't be changed like this. {advice}", *problems]))
    return {**texts, **deployed}


def _advice_for_change(changed: Sequence[str], old: Mapping[str, str], new: Mapping[str, str]) -> str:
    """Return advice on how to change fixed settings without losing the count."""
    old_flags, new_flags = (command_flags(each["context"], each["namespace"]) for each in (old, new))
    if changed == ["etcdStorageClass"]:
        way = (
            "deploy the counter again as docs/operations.md#other-volumes-for-the-members shows, and run "
            f"`ha-counter replace-member N {old_flags}` for each member"
        )
    else:
        way = (
            f"move it to a new stack with `ha-counter export FILE {old_flags}` and `ha-counter restore --file FILE "
            f"{new_flags}` (docs/operations.md#moving-to-another-cluster)"
        )
    advice = f"Restore the old values. To apply the new values and keep the count, {way}."
    if "context" in changed:
        advice += ' If the old cluster is lost, follow "The cluster is gone" (docs/recovery.md#the-cluster-is-gone).'
    return advice
