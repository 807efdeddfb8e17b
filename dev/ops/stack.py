"""`make up`, `preview`, `rotate`, `down`, `destroy` and `output`: deploy, change and delete the counter."""

import argparse
import contextlib
import sys
from dataclasses import replace

from backup.commands import describe_bucket
from cli.deployed import backup, cluster_record, holds, losses, replicas, rollouts
from ha_counter.errors import CommandError
from ha_counter.kube.objects import members_config, namespace_object, selector_of
from local.cluster import binaries, cluster, control_plane
from local.layout import Layout, find_layout
from ops import kind, preflight, retained, stack_config
from ops.engine.builtin_engine import BuiltinEngine
from ops.ownership import reject_foreign_objects, reject_other_owner, require_ownership
from ops.stack_config import ENCRYPTED
from ops.target import Target, add_arguments, cluster_of, config_of, target_of
from ops.welcome import print_welcome
from tools.arguments import Parser
from tools.confirmation import confirm
from tools.kube.kube import delete_and_wait

FIRST_TIME = (
    "The first `make up` downloads Kubernetes, and compiles etcd and some helpers. That takes 7 to 8 minutes on two "
    "cores. With Docker and kind, `make up STACK=kind` skips these steps. `make run` starts the counter within two "
    "minutes, without Kubernetes."
)

_UNKNOWN_COPY = "It is unknown whether the bucket has the newest count."


def up(arguments: argparse.Namespace) -> None:
    """Deploy the counter, and print its URL. Unless the user passed a context, start the cluster first."""
    target = _checked_target(_start_cluster(arguments))
    engine = target.engine(arguments.engine)
    require_ownership(target, engine)
    if isinstance(engine, BuiltinEngine):
        preflight.check_builder(target)
    try:
        engine.up()
    except CommandError as error:
        # The engine's error may name only the members, although the cause may be the backup service, which they wait
        # for before their first start. So add the problems of the other workloads.
        problems = rollouts.problems(target.kube, target.namespace)
        others = [sentence for sentence in problems if sentence.partition(": ")[0] not in str(error)]
        raise CommandError("\n".join([str(error), *others])) from error
    if target.layout is not None:
        retained.save_owners(target.layout, target.kube)
    # If `etcdMembers` has changed, the controller adds or removes members one by one.
    cluster_record.wait_until_healthy(target.deployment)
    replicas.wait_until_counting(target.kube, target.namespace)
    print_welcome(target, int(engine.output("nodeport")), engine.output("url"))
    holds.print_advice(target.deployment)  # the program's warning is far above, and the suggested request would fail


def _start_cluster(arguments: argparse.Namespace) -> Target:
    """Return the target, after starting its cluster if that is a local one or the stack file's kind cluster."""
    context, cluster_name = cluster_of(arguments)
    if cluster_name:
        if not binaries.helper("coredns").exists():
            print(FIRST_TIME)
        cluster.up(cluster_name)
        return target_of(arguments)
    target = target_of(arguments)
    preflight.check_registry(target.config)
    if not arguments.context:
        kind.up(context, target.config["kubeconfig"])
    return target


def preview(arguments: argparse.Namespace) -> None:
    """Print what `up` would change in a running cluster, and change nothing."""
    _checked_target(target_of(arguments)).engine(arguments.engine).preview()


def rotate(arguments: argparse.Namespace) -> None:
    """Replace the CA, and all keys and certificates, without downtime."""
    config = _checked_target(target_of(arguments)).config
    if not config.has_tls:
        raise CommandError(f"stack {arguments.stack!r} has TLS turned off (`etcdTls`), so it has no certificates")
    for authorities in rotation_steps(config["etcdAuthorities"]):
        print(f"etcdAuthorities: {authorities}")
        stack_config.set_value(arguments.stack, "etcdAuthorities", authorities)
        up(arguments)


def rotation_steps(authorities: str) -> list[str]:
    """Return the successive values of `etcdAuthorities` for a CA rotation. Each value is deployed with `make up`.

    First, all pods trust both the old and the new CA. Then the new CA signs their certificates. Finally, the old CA is
    no longer trusted. An interrupted rotation resumes by deploying its current step again, because that step may not
    have reached all pods.
    """
    signs, *others = (int(number) for number in authorities.split(","))
    other = others[0] if others else signs + 1
    if other < signs:
        return [f"{signs},{other}", f"{signs}"]
    return [f"{signs},{other}", f"{other},{signs}", f"{other}"]


def down(arguments: argparse.Namespace) -> None:
    """Delete the deployment but keep its volumes, and with them the count.

    Takes a final snapshot first, if possible. Asks for confirmation if the newest count may exist only in the replicas'
    memory. Stops a local cluster unless other deployments use it.
    """
    target = target_of(arguments, deletes=True)
    if target.layout is not None and not control_plane.api_server_answers(target.layout):
        cluster.down(target.layout)
        return
    preflight.check_nodes_answer(target.config, target.kube)
    has_backup = target.config["snapshotVolume"] != "none"
    is_saved = has_backup and backup.take_last_snapshot(target.kube, target.namespace)
    if not is_saved and replicas.may_have_only_copy(target.kube, target.namespace):
        confirm(
            "etcd does not answer. This deletes the replicas, which remember the count. If etcd's data turn out to be "
            "lost, the newest increments are lost, too. Repair etcd first: `make status` says what is wrong.",
            arguments.yes,
            "YES=1",
        )
    target.engine(arguments.engine).down()
    if target.layout is not None:
        _stop_if_unused(target.layout, target)


def _stop_if_unused(layout: Layout, target: Target) -> None:
    """Stop a local cluster unless other deployments run in it."""
    retained.save_owners(layout, target.kube)
    serving = target.kube.list("apps/v1", "StatefulSet", selector=selector_of("etcd"))
    if others := {each["metadata"]["namespace"] for each in serving} - {target.namespace}:
        _print_cluster_stays(layout, sorted(others))
    else:
        cluster.down(layout)


def destroy(arguments: argparse.Namespace) -> None:
    """Delete the deployment, its namespaces and its volumes. Also delete a local cluster that no one else uses.

    A namespace that someone else created or changed is kept, and only our volumes in it are deleted. The bucket is
    never changed.
    """
    target = target_of(arguments, deletes=True)
    if target.layout is None:
        _destroy_deployment(arguments, target)
    elif others := _other_namespaces(target.layout, target):
        _destroy_deployment(arguments, target)
        retained.save_owners(target.layout, target.kube)
        _print_cluster_stays(target.layout, others)
    else:
        _destroy_local_cluster(arguments, target, target.layout)
    if target.config["offsiteUrl"]:
        print(_bucket_kept_notice(target))


def _bucket_kept_notice(target: Target) -> str:
    url = target.config["offsiteUrl"]
    return (
        f"The bucket{'' if url == ENCRYPTED else f' {url}'} stays as it is. The next `make up` of this stack continues "
        "the count from it."
    )


def _describe_bucket_copy(target: Target) -> str:
    """Describe how recent the bucket's copy is, because it is all that remains after `make destroy`."""
    with contextlib.suppress(CommandError):
        if offsite := (replicas.status(target.kube, target.namespace)["backup"] or {}).get("offsite"):
            return f"Bucket: {describe_bucket(offsite)}"
    return _UNKNOWN_COPY


def _destroy_local_cluster(arguments: argparse.Namespace, target: Target, layout: Layout) -> None:
    engine, is_running = target.engine(arguments.engine), control_plane.api_server_answers(layout)
    if is_running:
        require_ownership(target, engine)
    else:
        reject_other_owner(target, retained.saved_owners(layout).get(target.namespace))
    _confirm_deletion(
        f"This deletes stack {arguments.stack} and the local cluster {layout.name} with its volumes, including the "
        "count and the snapshots on them.",
        target,
        is_running=is_running,
        yes=arguments.yes,
    )
    engine.delete_state()
    cluster.destroy(layout)


def _confirm_deletion(consequence: str, target: Target, *, is_running: bool, yes: bool) -> None:
    """Show what will be deleted, with the totals, and prompt unless `yes`. Raises CommandError if declined."""
    counters = (
        losses.describe_current(target.deployment)
        if is_running
        else "The cluster is stopped, so the totals can't be read."
    )
    lines = [consequence, counters]
    if target.config["offsiteUrl"]:
        lines += [_bucket_kept_notice(target), _describe_bucket_copy(target) if is_running else _UNKNOWN_COPY]
    text = "\n".join(lines)
    if yes:
        print(text, flush=True)
    confirm(text, yes, "YES=1")


def _other_namespaces(layout: Layout, target: Target) -> list[str]:
    """Return the namespaces of other deployments that have member volumes in the local cluster.

    Raises CommandError if there are any and the cluster is stopped, because deleting a single deployment needs a
    running cluster.
    """
    is_running = control_plane.api_server_answers(layout)
    namespaces = retained.all_namespaces(target.kube) if is_running else retained.saved_owners(layout)
    others = [namespace for namespace in namespaces if namespace != target.namespace]
    if others and not is_running:
        raise CommandError(
            f"local cluster {layout.name!r} is stopped, and has other deployments, in {', '.join(others)}: start it "
            f"with `.venv/bin/python -m local --cluster {layout.name} up`, to delete only this deployment"
        )
    return others


def _print_cluster_stays(layout: Layout, others: list[str]) -> None:
    print(f"The local cluster {layout.name} stays: there are other deployments in {', '.join(others)}.")


def _destroy_deployment(arguments: argparse.Namespace, target: Target) -> None:
    kube, context = target.kube, target.config["context"]
    engine = target.engine(arguments.engine)
    reject_foreign_objects(target)
    require_ownership(target, engine)
    preflight.check_nodes_answer(target.config, kube)
    reasons_to_keep = {each: _reason_to_keep(target, each) for each in retained.namespaces(kube, target.config)}
    parts = []
    for namespace, reason in reasons_to_keep.items():
        foreign = [] if reason else retained.other_objects(kube, namespace)
        parts.append(f"the volumes in the namespace {namespace}" if reason else f"the namespace {namespace}")
        parts += [f"the other objects in it ({', '.join(foreign)})"] if foreign else []
    _confirm_deletion(
        f"This deletes stack {arguments.stack} from context {context}: {' and '.join(parts)}, including the count and "
        "its snapshots.",
        target,
        is_running=True,
        yes=arguments.yes,
    )
    engine.down()
    engine.delete_state()
    for namespace, reason in reasons_to_keep.items():
        for item in retained.retained_objects(kube, namespace) if reason else [namespace_object(namespace)]:
            delete_and_wait(kube, item)
        if reason:
            print(f"The namespace {namespace} stays, without the volumes: {reason}.")
    if context.startswith(kind.KIND_PREFIX):
        print(f"To delete the cluster, too:\n  kind delete cluster --name {context.removeprefix(kind.KIND_PREFIX)}")


def _reason_to_keep(target: Target, namespace: str) -> str:
    """Return why `make destroy` must not delete a namespace, or "" if it may."""
    if not target.config.creates_namespace:
        return "createNamespace is false"
    others = retained.other_field_managers(target.kube, namespace)
    return f"{', '.join(others)} created or changed it" if others else ""


def output(arguments: argparse.Namespace) -> None:
    """Print the node port, or 0 if there is none."""
    print(target_of(arguments).engine(arguments.engine, quiet=True).output("nodeport"))


def _check_config(arguments: argparse.Namespace) -> None:
    """Raise CommandError if the config is invalid. This runs before the cluster starts, which may take minutes."""
    config = config_of(arguments)
    engine = Target(config, None).engine(arguments.engine, quiet=True)
    unreadable = [key for key, value in config.values.items() if value == ENCRYPTED]
    if unreadable and isinstance(engine, BuiltinEngine):
        raise CommandError(
            f"Pulumi.{arguments.stack}.yaml has {', '.join(unreadable)}, which only the Pulumi CLI can read"
        )
    preflight.check_config(config)


def _checked_target(target: Target) -> Target:
    """Return the target to deploy to. Raises CommandError if permissions are missing, or our object names are taken.

    If the members were created without TLS, they continue without it.
    """
    preflight.check_permissions(target)
    reject_foreign_objects(target)
    # A previous version created members without TLS, and their URLs can't change.
    members = target.kube.get(members_config(target.namespace))
    if not target.config.has_tls or members is None or members["data"]["endpoints"].startswith("https:"):
        return target
    print("etcd was created without TLS and stays that way; to enable TLS, see docs/security.md#moving-a-stack-to-tls")
    config = stack_config.load(target.config.stack, {**target.config.overrides, "etcdTls": "false"})
    return replace(target, config=config)


def main() -> int:
    parser = Parser(prog="python -m ops.stack", description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    for function in (up, preview, rotate, down, destroy, output):
        command = commands.add_parser(function.__name__)
        command.set_defaults(function=function)
        add_arguments(command)
        help_ = "default: pulumi if it is on PATH, otherwise local"
        command.add_argument("--engine", choices=["", "pulumi", "local"], default="", help=help_)
        if function in (down, destroy):
            command.add_argument("--yes", action="store_true", help="skip the confirmation prompt")
    return parser.run(_run)


def _run(arguments: argparse.Namespace) -> None:
    _, cluster_name = cluster_of(arguments)
    needs_lock = cluster_name and arguments.command not in ("preview", "output")
    with cluster.lock(cluster_name) if needs_lock else contextlib.nullcontext():
        if arguments.command in ("up", "preview", "rotate"):
            _check_config(arguments)
        if cluster_name and find_layout(cluster_name) is None and arguments.command in ("down", "destroy"):
            print(f"no local cluster {cluster_name}")
        else:
            arguments.function(arguments)


if __name__ == "__main__":
    sys.exit(main())
