"""The runbook's commands as printed, on two clusters that share a bucket. OLD is the cluster of all other tests."""

import itertools
import os
import re
import shlex
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import pytest
import requests
import yaml

from chaos.system import System
from local.cluster import binaries
from local.garage import BUCKET, REGION, running_garage
from local.layout import find_layout
from ops import pulumi_cli
from ops.target import local_target
from tests.docs.pages import CHANGELOG, RUNBOOK, blocks, script, steps
from tests.e2e.commands import CHECKOUT, copy_of_checkout, run, wait_for_upload
from tests.e2e.conftest import CLUSTER
from tests.shell import PASSPHRASE, run_at_terminal
from tools.waiting import wait_for

OLD, NEW = CLUSTER, f"{CLUSTER}-new"
STACK, NAMESPACE, PORT = "prod", "recovery", 30290
PLACEHOLDERS = {"STACK": STACK, "NAMESPACE": NAMESPACE, "OLD": OLD, "NEW": NEW}

needs_pulumi_cli = pytest.mark.skipif(
    pulumi_cli.path() is None, reason="there is no `pulumi` on PATH; `make pulumi-cli` installs it"
)


@pytest.fixture(scope="module")
def images(system):
    """Start the cluster NEW, and copy the images into its registry. Yields their references by config key."""
    local = [sys.executable, "-m", "local", f"--cluster={NEW}"]
    workloads = {"counter": "counter", "etcd": "etcd", "controller": "etcd-controller", "backup": "etcd-backup"}
    pods = {image: system.pods(workload)[0] for image, workload in workloads.items()} | {"nfs": system.nfs.pods()[0]}
    references = {f"{image}Image": pod["spec"]["containers"][0]["image"] for image, pod in pods.items()}
    try:
        run([*local, "up", "--nodes=1"])
        for reference in references.values():
            copy = reference.partition("@")[0].replace(system.layout.registry, find_layout(NEW).registry)
            run(["sh", "-c", f"docker tag {reference} {copy} && docker push {copy}"], **system.layout.environment)
        yield references
    finally:
        run([*local, "destroy"])


@dataclass
class Operator:
    """A user with a checkout that has the stack's config, and with a kubeconfig for both clusters."""

    checkout: Path
    environment: dict[str, str]

    def run(self, commands):
        """Return what the commands print. The test fails if one of them does."""
        output = run_at_terminal(f"set -e -o pipefail\n{commands}", self.checkout, **self.environment)
        print(commands, output, sep="\n")
        return output

    def run_own(self, commands):
        """Run `pulumi` commands that are not in the runbook. They get the passphrase without a prompt."""
        return self.run(f"export PULUMI_CONFIG_PASSPHRASE={shlex.quote(PASSPHRASE)}; {commands}")

    def forget_and_follow(self, heading, *numbers):
        """Forget the deployment, and run some steps under a heading in the same shell."""
        forget, others = steps(RUNBOOK, "Forget a deployment"), steps(RUNBOOK, heading)
        return self.run(script(forget[1], forget[3], forget[4], *map(others.get, numbers), **PLACEHOLDERS))

    def follow(self, heading, *numbers, page=RUNBOOK, **placeholders):
        """Run the commands of some steps under a heading."""
        texts = [steps(page, heading)[number] for number in numbers]
        return self.run(script(*texts, **PLACEHOLDERS | placeholders))

    def make_up(self, context):
        self.run(f"make up STACK={STACK} CONTEXT={context} ENGINE=local")

    def remove(self, context):
        self.follow("Remove a deployment without Pulumi", 1, 2, CONTEXT=context)

    def resume(self, context):
        return self.run(script(*blocks(RUNBOOK, "Resume counting"), CONTEXT=context, **PLACEHOLDERS))

    def resume_too_early(self, context):
        """Run the runbook's `resume`, which must fail."""
        return self.run("! " + script(*blocks(RUNBOOK, "Resume counting"), CONTEXT=context, **PLACEHOLDERS))

    def merge(self, keep, drop):
        """Merge two deployments of which NEW counts, while a client sends increments to both."""
        with taking_receipts(NEW, OLD) as values:
            wait_for("a receipt", lambda: values)
            self.follow("Merge two deployments", 1, 2, KEEP=keep, DROP=drop)
            self.resume(keep)
        self.remove(drop)


@pytest.fixture
def operator(system, images, tmp_path):
    checkout, programs = copy_of_checkout(tmp_path), tmp_path / "bin"
    (tmp_path / "backend").mkdir()
    programs.mkdir()
    (programs / "ha-counter").write_text(f'#!/bin/sh\ncd {CHECKOUT} && exec {sys.executable} -m cli "$@"\n')
    (programs / "ha-counter").chmod(0o755)
    folders = [programs, binaries.kubernetes("kubectl").parent, Path(pulumi_cli.path() or programs).parent]
    environment = {
        "PATH": os.pathsep.join([*map(str, folders), os.environ["PATH"]]),
        "KUBECONFIG": str(write_kubeconfig(tmp_path / "kubeconfig")),
        "XDG_STATE_HOME": str(tmp_path / "state"),
        "PULUMI_BACKEND_URL": (tmp_path / "backend").as_uri(),
        "PULUMI_SKIP_CONFIRMATIONS": "true",  # instead of choosing `yes` in each menu
        **dict.fromkeys(("NO_PROXY", "no_proxy"), ",".join(str(find_layout(name).network) for name in (OLD, NEW))),
    }
    with running_garage(tmp_path / "garage", str(system.layout.gateway)) as garage:
        config = {
            **{"context": OLD, "namespace": NAMESPACE, "nodePort": str(PORT), "imageDelivery": "existing", **images},
            **{"etcdMembers": "1", "counterReplicas": "1", "etcdTls": "false"},
            **{"offsiteUrl": f"s3://{BUCKET}", "offsiteEndpoint": garage.endpoint, "offsiteRegion": REGION},
            **{"offsiteAccessKeyId": garage.access_key_id, "offsiteSecretAccessKey": garage.secret_access_key},
        }
        content = {"config": {f"ha-counter:{key}": value for key, value in config.items()}}
        (checkout / f"Pulumi.{STACK}.yaml").write_text(yaml.safe_dump(content))
        operator = Operator(checkout, environment)
        yield operator
        for context in (OLD, NEW):
            delete_deployment(operator, context)


def write_kubeconfig(path):
    """Write a kubeconfig for both clusters. It has no current context, so each command has to name one."""
    merged = {"apiVersion": "v1", "kind": "Config", "clusters": [], "users": [], "contexts": []}
    for name in (OLD, NEW):
        single = yaml.safe_load(find_layout(name).kubeconfig.read_text())
        merged["clusters"].append({**single["clusters"][0], "name": name})
        merged["users"].append({**single["users"][0], "name": name})
        merged["contexts"].append({"name": name, "context": {"cluster": name, "user": name}})
    path.write_text(yaml.safe_dump(merged))
    return path


def delete_deployment(operator, context):
    operator.remove(context)
    operator.run(f"kubectl delete namespace {NAMESPACE} {NAMESPACE}-nfs --ignore-not-found --context {context}")


def counter_in(cluster):
    return System(local_target("dev", find_layout(cluster)).in_namespace(NAMESPACE), PORT)


def try_increment(cluster, name, key, by=1):
    """Return the response, or None if there is none."""
    with requests.Session() as session, suppress(requests.RequestException):
        session.trust_env = False
        url, headers = f"{counter_in(cluster).address}/increment/{name}?by={by}", {"Idempotency-Key": key}
        return session.post(url, headers=headers, timeout=10)


def increment(cluster, name, key, by=1):
    return wait_for("an increment", lambda: try_increment(cluster, name, key, by)).json()["value"]


@contextmanager
def taking_receipts(*clusters):
    """Have a client try the clusters in turn until after the block. Its values must have no duplicate.

    A restore may leave the outcome of a key unknown. The client then takes another key, which alone may leave a gap.
    """
    values, lost_keys, finished, turns = [], [], threading.Event(), itertools.cycle(clusters)

    def take():
        while not finished.wait(0.1):
            key = f"receipt-{len(values) + len(lost_keys)}"
            if response := try_increment(next(turns), "receipts", key):
                values.append(response.json()["value"])
            elif response is not None and response.status_code == 409:
                lost_keys.append(key)

    with ThreadPoolExecutor() as threads:
        task = threads.submit(take)
        try:
            yield values
            enough = len(values) + 3
            wait_for("more receipts", lambda: len(values) > enough)
        finally:
            finished.set()
    task.result()
    print(f"{len(values)} receipts; keys with an unknown outcome: {lost_keys}")
    assert values == sorted(set(values))
    assert values[-1] <= len(values) + len(lost_keys)


def bucket_of(cluster):
    return counter_in(cluster).get_json("/status")["backup"]["offsite"] or {}


def wait_until_uploaded(cluster):
    wait_for_upload(lambda: bucket_of(cluster))


def count_before_failover():
    assert increment(OLD, "orders", "first", by=10) == 10
    wait_until_uploaded(OLD)


def count_in_both_clusters(operator):
    """Count in OLD until NEW is resumed, and then in NEW. Each has a counter that the other one lacks."""
    wait_for("the copy's check of the bucket", lambda: bucket_of(NEW).get("awaits_resume"))
    assert (increment(OLD, "orders", "old", by=290), increment(OLD, "refunds", "old", by=3)) == (300, 3)
    wait_until_uploaded(OLD)
    assert "another deployment has counted" in operator.resume_too_early(NEW)
    operator.resume(NEW)  # without the raise, so that the two histories differ
    assert (increment(NEW, "orders", "new"), increment(NEW, "invoices", "new", by=20)) == (11, 20)
    wait_until_uploaded(NEW)
    assert wait_for("the hold", lambda: counter_in(OLD).get_json("/status")["hold"])["reason"] == "bucket"


def assert_merged(cluster):
    assert [increment(cluster, name, "next") for name in ("orders", "invoices", "refunds")] == [301, 21, 4]
    retries = [("orders", "first", 10), ("orders", "new", 1), ("invoices", "new", 20)]
    assert [increment(cluster, *retry) for retry in retries] == [10, 11, 20]
    wait_until_uploaded(cluster)
    assert bucket_of(cluster)["problem"] is None


@pytest.mark.long
def test_failover_with_old_client_gives_no_duplicate(operator):
    """Nobody puts OLD on hold, and one client keeps its address. The operator follows the runbook and the messages."""
    operator.make_up(OLD)
    count_before_failover()
    keys, values, finished = itertools.count(), [], threading.Event()

    def count_in_old():
        while not finished.wait(0.1):
            if response := try_increment(OLD, "orders", f"old-{next(keys)}"):
                values.append(response.json()["value"])

    def raise_counters():
        (operator.checkout / "highest.csv").write_text(f"orders,{max(values)}\n")
        [command] = [each for each in blocks(RUNBOOK, "Raise the counters") if "ha-counter raise" in each]
        command = script(command, CONTEXT=NEW, **PLACEHOLDERS)
        operator.run(command.replace("highest.csv", str(operator.checkout / "highest.csv")))

    with ThreadPoolExecutor() as threads:
        client = threads.submit(count_in_old)
        try:
            operator.make_up(NEW)
            wait_for("the copy's check of the bucket", lambda: bucket_of(NEW).get("awaits_resume"))
            raise_counters()
            assert "another deployment has counted" in operator.resume_too_early(NEW)
            raise_counters()
            operator.resume(NEW)
            first = increment(NEW, "orders", "new")
        finally:
            finished.set()
    client.result()

    assert first == max(values) + 1


def test_new_deployment_gets_count_of_old_one(operator):
    operator.make_up(OLD)
    count_before_failover()
    operator.make_up(NEW)
    count_in_both_clusters(operator)
    advice = f"`ha-counter restore latest --namespace {NAMESPACE} --context {OLD}`"
    assert advice in operator.run(f"! ha-counter status --context {OLD} --namespace {NAMESPACE}")
    assert "To merge the two" in operator.run(
        f"! ha-counter resume --yes --reason bucket --context {OLD} --namespace {NAMESPACE}"
    )

    operator.merge(keep=NEW, drop=OLD)

    assert_merged(NEW)
    assert increment(NEW, "orders", "old", by=290) == 300


@pytest.mark.long
def test_old_deployment_gets_count_of_new_one(operator):
    """As in a fail back, the merge's only `resume` takes the bucket back from a deployment that has just counted."""
    operator.make_up(OLD)
    count_before_failover()
    operator.make_up(NEW)
    count_in_both_clusters(operator)

    operator.merge(keep=OLD, drop=NEW)

    assert_merged(OLD)


@pytest.mark.long
def test_history_of_lost_deployment_is_merged(operator):
    operator.make_up(OLD)
    count_before_failover()
    operator.make_up(NEW)
    count_in_both_clusters(operator)
    operator.remove(NEW)

    with taking_receipts(OLD):
        operator.follow("The bucket has another history", 2, CONTEXT=OLD)
        operator.resume(OLD)

    assert [increment(OLD, name, "next") for name in ("orders", "invoices", "refunds")] == [301, 21, 4]


@pytest.mark.long
def test_snapshots_of_a_rehearsal_are_cleaned_up(operator):
    """The program refuses a rehearsal on an export, so the test copies a rehearsal's files to production's volume."""
    section = "A rehearsal on production's export"
    export = f"ha-counter export - --context {OLD} --namespace {NAMESPACE} > /dev/null"
    in_backup = f"kubectl exec -i deployment/etcd-backup --namespace {NAMESPACE}"
    operator.make_up(OLD)
    count_before_failover()
    config = yaml.safe_load((operator.checkout / f"Pulumi.{STACK}.yaml").read_text())
    config["config"]["ha-counter:offsiteReadOnly"] = "true"
    (operator.checkout / "Pulumi.rehearsal.yaml").write_text(yaml.safe_dump(config))
    operator.run(f"make up STACK=rehearsal CONTEXT={NEW} ENGINE=local")
    operator.run(f"ha-counter snapshot --context {NEW} --namespace {NAMESPACE}")
    operator.run(
        f"files=$({in_backup} --context {NEW} -- ls /snapshots | grep ^snapshot-E000002-)\n"
        f"{in_backup} --context {NEW} -- tar c --directory /snapshots epochs.json $files | "
        f"{in_backup} --context {OLD} -- tar x --touch --directory /snapshots"
    )
    assert increment(OLD, "orders", "old", by=290) == 300
    wait_for("a wrong export", lambda: "with a sum of 10," in operator.run(export))

    check = operator.follow(section, 2, page=CHANGELOG, CONTEXT=OLD)
    operator.follow(section, 3, page=CHANGELOG, CONTEXT=OLD, EXXXXXX="E000002")

    assert check.startswith("1")
    assert "snapshot-E000002-" in check
    assert "with a sum of 300," in operator.run(export)


@pytest.mark.long
@needs_pulumi_cli
@pytest.mark.parametrize("volume", ["claim", "server"])
def test_stack_fails_over_and_back_with_pulumi(operator, volume):
    """With a claim, backup usually starts before the members, which then wait. With the NFS server, it starts later."""
    operator.run_own(f"pulumi stack init {STACK} && pulumi config set snapshotVolume {volume} && pulumi up")
    count_before_failover()
    assert '"The cluster is gone"' in operator.run_own(f"pulumi config set context {NEW} && ! pulumi up")
    assert "Counting is on hold" in operator.forget_and_follow("The cluster is gone", 4)
    count_in_both_clusters(operator)

    operator.remove(OLD)
    with ThreadPoolExecutor() as threads:
        up = threads.submit(operator.forget_and_follow, "Fail back", 2)
        status = f"ha-counter status --context {OLD} --namespace {NAMESPACE} || true"
        wait_for("the message", lambda: up.done() or "has gone on without them" in operator.run(status))
        if up.done():
            assert "warning: The copy in the bucket is not being updated: another deployment" in up.result()
        else:
            operator.follow("Fail back", 3)
            up.result()
    assert increment(NEW, "tickets", "late") == 1
    wait_until_uploaded(NEW)  # OLD takes the bucket over only when it is resumed
    operator.merge(keep=OLD, drop=NEW)

    assert increment(OLD, "tickets", "next") == 2
    assert_merged(OLD)
    assert increment(OLD, "orders", "old", by=290) == 591, "the runbook says that this key is counted again"


@pytest.mark.long
@needs_pulumi_cli
def test_rehearsal_and_lost_namespaces_with_pulumi(operator):
    operator.run_own(f"pulumi stack init {STACK} && pulumi up")
    count_before_failover()

    output = operator.follow("Rehearse a recovery", 1, 3, 4, 5, CONTEXT=NEW)
    assert re.search(r"orders +10\n", output)
    assert ("Counting is on hold" in output, "is not being updated" in output) == (True, False)

    # That is what Velero leaves if it restores none of our objects.
    delete_deployment(operator, OLD)
    operator.run_own(f"kubectl create namespace {NAMESPACE} --context {OLD} && pulumi up --refresh")
    assert "increments may have been lost" in operator.resume(OLD)
    assert (increment(OLD, "orders", "first", by=10), increment(OLD, "orders", "next")) == (10, 11)

    output = operator.run_own("pulumi config set offsiteSecretAccessKey wrong --secret && pulumi up")
    assert "warning: The copy in the bucket is not being updated: the keys are refused" in output


@pytest.mark.long
@needs_pulumi_cli
def test_count_moves_to_another_cluster(operator):
    operator.run(f"kubectl config set-context other --cluster {NEW} --user {NEW}")
    operator.run(f"kubectl config set-context {OLD} --namespace {NAMESPACE} && kubectl config use-context {OLD}")
    operator.run_own(f"cp Pulumi.{STACK}.yaml Pulumi.other.yaml && pulumi stack init other")
    operator.run_own(f"pulumi config set context other && pulumi config set offsiteUrl s3://{BUCKET}/other")
    operator.run_own(f"pulumi stack init {STACK} && pulumi up")
    assert increment(OLD, "orders", "first", by=10) == 10
    move = script(*blocks(CHECKOUT / "docs/operations.md", "Moving to another cluster"))

    with taking_receipts(NEW, OLD) as values:
        wait_for("a receipt", lambda: values)
        operator.run_own(move.replace("count.db", str(operator.checkout / "count.db")))

    assert values == list(range(1, len(values) + 1))
    assert (increment(NEW, "orders", "first", by=10), increment(NEW, "orders", "next")) == (10, 11)
    assert try_increment(OLD, "orders", "late").status_code == 503
