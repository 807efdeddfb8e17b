"""Checks that stop `make up` and `make destroy` from changing objects that belong to other stacks or users."""

from dataclasses import replace

from ha_counter.checks.neighbors import describe_foreign_objects
from ha_counter.checks.ownership import UNKNOWN_OWNER, describe_conflict, find_owner
from ha_counter.errors import CommandError
from ha_counter.kube.objects import stateful_set
from ops.engine.builtin_engine import BuiltinEngine
from ops.pulumi_cli import PulumiCli
from ops.stack_config import PROJECT
from ops.target import Target


def reject_foreign_objects(target: Target) -> None:
    """Raise CommandError if the deployment needs a name that someone else's object already has."""
    if problem := describe_foreign_objects(target.kube, target.namespace, target.config["snapshotVolume"]):
        raise CommandError(problem)


def require_ownership(target: Target, engine: BuiltinEngine | PulumiCli) -> None:
    """Raise CommandError if another stack owns the namespace."""
    owner = find_owner(target.kube, target.namespace)
    if owner == UNKNOWN_OWNER and isinstance(engine, PulumiCli):
        # Stacks never adopt the etcd StatefulSet, so only the stack that created it has its UID in the Pulumi state.
        members = target.kube.get(stateful_set(target.namespace))
        if members and (stack := engine.stack_with(members["metadata"]["uid"])):
            owner = f"{PROJECT}/{stack}"
    reject_other_owner(target, owner)


def reject_other_owner(target: Target, owner: str | None) -> None:
    """Raise CommandError if the namespace's owner is neither this stack nor None."""
    own_name = f"{PROJECT}/{target.config.stack}"
    if owner is None or owner == own_name:
        return
    lines = [describe_conflict(target.namespace, owner, own_name, target.kubectl_command())]
    project, _, stack = owner.partition("/")
    if project == PROJECT:
        owner_target = replace(target, config=replace(target.config, stack=stack))
        lines.append(f"To delete that stack: {owner_target.complete_command('destroy')}")
    raise CommandError("\n".join(lines))
