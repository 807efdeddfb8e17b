"""A replica in a process of its own, which can be paused: `python -m tests.members.pausable_replica PORTS NAMES`.

Its clients write each answer as a line of JSON to standard output. They stop when standard input ends.
"""

import importlib
import json
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import asdict, replace

from etcd.endpoints import Endpoint
from tests.members.cluster import TIMEOUT, wait_until
from tests.members.load import Answer, History, Load, running_replicas

# This replica's number in a history. The others are 0 and 1.
REPLICA_NUMBER = 2

# Shortened timeouts, in seconds, so that a brief pause is enough for a replica to lose its lease.
SHORT_TIMEOUTS = {
    "counter.protocol.epoch_joiner.LEASE_TTL": 3,
    "counter.protocol.recovery.MERGE_TIMEOUT": 1.0,
    "counter.protocol.recovery.HUNG_REPLICA_TIMEOUT": 5.0,
    "counter.replica._KEEPALIVE_INTERVAL": 1.0,
}


class PausableReplica:
    """A handle that starts and controls the replica's process, and adds its clients' answers to a history."""

    def __init__(self, endpoints: Sequence[Endpoint], history: History, counters: Sequence[str]) -> None:
        self._history = history
        ports = ",".join(str(endpoint.port) for endpoint in endpoints)
        self._process = subprocess.Popen(
            [sys.executable, "-m", "tests.members.pausable_replica", ports, ",".join(counters)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env={},
        )
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def wait_for_progress(self) -> None:
        seen = self._count_values()
        wait_until(lambda: self._count_values() >= seen + 30, "the replica in another process counts")

    def pause(self) -> None:
        self._process.send_signal(signal.SIGSTOP)

    def resume(self) -> None:
        self._process.send_signal(signal.SIGCONT)

    def stop(self) -> None:
        """Stop the replica gracefully, and wait until its process has exited."""
        assert self._process.stdin is not None
        self._process.stdin.close()
        assert self._process.wait(TIMEOUT) == 0
        self._reader.join()

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()

    def _count_values(self) -> int:
        return sum(answer.replica == REPLICA_NUMBER and answer.value > 0 for answer in self._history.answers)

    def _read(self) -> None:
        assert self._process.stdout is not None
        for line in self._process.stdout:
            self._history.answers.append(replace(Answer(**json.loads(line)), replica=REPLICA_NUMBER))


@contextmanager
def pausable_replica(
    endpoints: Sequence[Endpoint], history: History, counters: Sequence[str] = ("",)
) -> Iterator[PausableReplica]:
    process = PausableReplica(endpoints, history, counters)
    try:
        yield process
    finally:
        process.kill()


def main(ports: str, counters: str) -> None:
    for name, seconds in SHORT_TIMEOUTS.items():
        module, _, constant = name.rpartition(".")
        setattr(importlib.import_module(module), constant, seconds)
    endpoints = [Endpoint("127.0.0.1", int(port)) for port in ports.split(",")]
    with (
        running_replicas(endpoints, count=1) as running,
        closing(Load(running, keyed_clients=1, counters=counters.split(","), on_answer=_write)),
    ):
        sys.stdin.read()


def _write(answer: Answer) -> None:
    sys.stdout.write(json.dumps(asdict(answer)) + "\n")  # in one call, because other threads write, too
    sys.stdout.flush()


if __name__ == "__main__":
    main(*sys.argv[1:])
