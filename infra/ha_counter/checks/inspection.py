"""Preflight checks, which run before any change: who uses the namespaces, and whether the deployment can run."""

import shlex
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import cast

import pulumi

from ha_counter.checks import growth_advice, placement, scaling
from ha_counter.checks.neighbors import describe_foreign_objects
from ha_counter.checks.ownership import UNKNOWN_OWNER, describe_conflict, find_owner, own_name
from ha_counter.checks.permissions import describe_missing_namespace, describe_missing_permission
from ha_counter.checks.prerequisites import check_cluster
from ha_counter.checks.preview import blocking_problems
from ha_counter.config.keys import KEYS
from ha_counter.config.settings import Settings, config_key
from ha_counter.config.sizing import sizing_warnings
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Cluster, Object
from ha_counter.kube.kubeconfig import command_flags, contexts_of
from ha_counter.kube.objects import namespace_object, record_object

# The annotation on namespaces that this program created. It fixes the name of the field manager, which Pulumi otherwise
# chooses at random for each object. `make destroy` recognizes our namespaces by that name, and a stack that adopts an
# earlier stack's namespace also becomes the owner of its fields.
OWN_NAMESPACE = {"pulumi.com/patchFieldManager": "ha-counter"}

# Placeholder for a namespace's metadata if the cluster could not be queried.
NOT_ASKED: Object = {"notAsked": True}


@dataclass(frozen=True)
class Inspection:
    """The result of an inspection.

    Attributes:
        namespaces: The metadata of the stack's existing namespaces, keyed by name suffix ("" or "-nfs").
        has_count: Whether the namespace is known to contain the controller's record.
        problems_of_new_stack: Problems that block only a new stack, because a live stack may itself be their cause.
    """

    namespaces: Mapping[str, Object] = field(default_factory=dict)
    has_count: bool = False
    problems_of_new_stack: tuple[str, ...] = ()


def inspect_cluster(all_settings: Settings) -> Inspection:
    """Run the checks, and log their warnings. Raises pulumi.RunError if the deployment must not begin.

    If the cluster can't be queried, as happens behind some proxies, this only logs a warning. Running workloads are
    still safe in that case, because Pulumi refuses to create objects that already exist.
    """
    inspected = [name for name in all_settings if KEYS[config_key(name)].is_inspected]
    settings = cast(Settings, {name: cast(Mapping[str, object], all_settings)[name] for name in inspected})
    context, namespace = settings["context"], settings["namespace"]
    try:
        contexts = contexts_of(settings["kubeconfig"])
    except CommandError as error:
        raise pulumi.RunError(str(error)) from None
    if not contexts:
        return Inspection()  # `make render` has no cluster
    if context and context not in contexts:
        return Inspection(problems_of_new_stack=(f"context is {context!r}: the kubeconfig has {', '.join(contexts)}",))
    permission_problems: tuple[str, ...] = ()
    try:
        cluster = Cluster(context, settings["kubeconfig"])
        permission_problems = _check_permissions(cluster, settings)
        inspection = _inspect_namespaces(cluster, settings)
    except CommandError as error:
        pulumi.log.warn(
            f"Could not query context {context!r} to check whether another stack or application uses the namespace "
            f"{namespace}. All checks are skipped. An existing namespace keeps its labels, and a new one gets no Pod "
            f"Security labels. ({error})"
        )
        return Inspection({"": NOT_ASKED, "-nfs": NOT_ASKED}, problems_of_new_stack=permission_problems)
    try:
        for warning in scaling.problems(cluster, namespace, command_flags(context, namespace)):
            pulumi.log.warn(warning)
        for warning in growth_advice.missing_stateful_sets(cluster, namespace):
            pulumi.log.warn(warning)
        for warning in check_cluster(cluster, settings):
            pulumi.log.warn(warning)
    except CommandError as error:
        pulumi.log.warn(f"Could not query context {context!r} to check its nodes and storage. ({error})")
    return replace(inspection, problems_of_new_stack=(*permission_problems, *inspection.problems_of_new_stack))


def warn_about_sizes(settings: Settings) -> None:
    # Collect all warnings first, because `resolved` restarts this function whenever it reads an Output.
    for warning in [*sizing_warnings(settings)]:
        pulumi.log.warn(warning)


def warn_about_placement(settings: Settings) -> None:
    """Warn if a single zone or node holds a quorum of members, although the cluster allows a better placement."""
    kubeconfig, context, namespace = settings["kubeconfig"], settings["context"], settings["namespace"]
    with suppress(CommandError):  # the inspection has warned already
        move_command = partial(placement.move_command, context, namespace)
        for problem in placement.problems(Cluster(context, kubeconfig), namespace, move_command):
            pulumi.log.warn(problem)


def _check_permissions(cluster: Cluster, settings: Settings) -> tuple[str, ...]:
    """Return the problems that block a new stack. Raises pulumi.RunError if a required namespace is missing."""
    if not settings["create_namespace"]:
        if (problem := describe_missing_namespace(cluster, settings["namespace"])) and blocking_problems([problem]):
            raise pulumi.RunError(problem)
    elif problem := describe_missing_permission(cluster, settings["namespace"]):
        # A live stack gets only this warning, because neither its preview nor most updates change the namespace.
        pulumi.log.warn(problem)
        return () if pulumi.runtime.is_dry_run() else (problem,)  # the user's program may grant the permission
    return ()


def _inspect_namespaces(cluster: Cluster, settings: Settings) -> Inspection:
    namespace, context, snapshot_volume = settings["namespace"], settings["context"], settings["snapshot_volume"]
    suffixes = ("", "-nfs") if snapshot_volume == "server" else ("",)
    existing = {
        suffix: live["metadata"] for suffix in suffixes if (live := cluster.get(namespace_object(namespace + suffix)))
    }
    if existing and (problem := describe_foreign_objects(cluster, namespace, snapshot_volume)):
        raise pulumi.RunError(problem)
    has_count = cluster.get(record_object(namespace)) is not None
    for name in (namespace + suffix for suffix in existing):
        if (owner := find_owner(cluster, name)) and owner != own_name():
            kubectl = shlex.join(["kubectl", *(["--context", context] if context else [])])
            problem = describe_conflict(name, owner, own_name(), kubectl)
            if owner != UNKNOWN_OWNER:
                raise pulumi.RunError(problem)
            return Inspection(existing, has_count, (problem,))
    return Inspection(existing, has_count)
