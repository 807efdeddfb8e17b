"""Data that fill a deployment's capacity, as densely as possible. Sending them as requests would take hours."""

import itertools
import json
import os
import sys
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

from aetcd.rpc import TxnRequest

from backup.settings import MAX_DATABASE_BYTES
from chaos.clients import incrementing
from chaos.cluster_loss import WITNESS
from chaos.experiment import INVOICES, ORDERS, TICKETS
from chaos.system import System
from etcd import keys
from etcd.endpoints import Endpoint
from etcd.member import MemberClient
from etcd.operations import put
from member.command import FirstMember
from member.standalone_etcd import run_standalone
from tools import commands, etcd_programs
from tools.waiting import wait_for

_REPLICAS = "deployment/counter-deployment"
_VALUE = b"1234567"
_KEYS_PER_TRANSACTION = 5000

# A member joins differently above this Raft index (see app/member/joining.py), which a real deployment has long passed.
_MIN_RAFT_INDEX = 5000

# For each kind of data, a function that returns the etcd key with a number. Like real ones, they are not sorted.
KINDS: dict[str, Callable[[int], bytes]] = {
    "keys": lambda number: keys.result_key("", str(number)),
    "counters": lambda number: keys.total_key(f"user-{number * 7_654_321 % 10**9:09}"),
}


def fill(system: System, kind: str) -> int:
    """Restore a file that fills the capacity, and return how many keys or counters it has. Raises CommandError."""
    variable = '{..env[?(@.name=="DATABASE_ROOM")].value}'
    capacity = int(system.kubectl("get", _REPLICAS, f"--output=jsonpath={variable}"))
    # A full deployment would refuse to create the counters of the experiment.
    own_counters = map(keys.total_key, ("", ORDERS, TICKETS, INVOICES, WITNESS))
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "full.db")
        number = write_snapshot(file, itertools.chain(own_counters, map(KINDS[kind], itertools.count())), capacity)
        where = f"--cluster={system.layout.name}", f"--stack={system.target.config.stack}"
        restore = [sys.executable, "-m", "ops.commands", *where, "restore", f"--file={file}", "--count=continue", "-y"]
        commands.run_interactive(restore, "the file could not be restored; see above")
    system.resume()
    return number


def admit_keys(system: System) -> None:
    """Let the experiment's clients add idempotency keys, although the capacity is used up. Raises CommandError."""
    system.kubectl("set", "env", _REPLICAS, f"DATABASE_ROOM={MAX_DATABASE_BYTES}")
    system.kubectl("rollout", "status", _REPLICAS)


def advance_raft_log(system: System) -> None:
    """Increment until the Raft index is realistic. Each restore begins a new Raft log. Raises CommandError."""

    def is_realistic() -> bool:
        [endpoint] = json.loads(system.etcdctl("endpoint", "status", "--write-out=json"))
        return int(endpoint["Status"]["raftIndex"]) > _MIN_RAFT_INDEX

    with incrementing(replace(system, pause=0), 1):
        wait_for(f"a Raft index above {_MIN_RAFT_INDEX}", is_realistic, system.timeout)


def write_snapshot(file: Path, etcd_keys: Iterator[bytes], size: int) -> int:
    """Write a snapshot with as many of the keys as fill `size` bytes, and return their number."""
    with (
        patch.dict(os.environ, PATH=str(etcd_programs.build())),
        run_standalone(file.with_suffix(".etcd"), FirstMember("fill", "http://localhost:2380", "fill"), None) as server,
        MemberClient(Endpoint("127.0.0.1", server.port), timeout=60) as etcd,
    ):
        etcd.begin_first_epoch()
        number = 0
        while etcd.status().sizes.in_use < size:
            puts = [put(key, _VALUE) for key in itertools.islice(etcd_keys, _KEYS_PER_TRANSACTION)]
            etcd.transact(TxnRequest(success=puts))
            number += len(puts)
        server.save_snapshot(file)
    return number
