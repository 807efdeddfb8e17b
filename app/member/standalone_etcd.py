"""An etcd that listens only on localhost, used to read and change data before other members or clients see it."""

import base64
import json
import os
import re
import socket
import subprocess
import time
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from itertools import batched
from pathlib import Path
from typing import Any

from member import command, journal
from member.command import FirstMember
from member.journal import Changes
from service import versions
from service.tls import Identity

# Timeouts and polling interval, in seconds. etcd starts only once it has indexed all keys, so it gets one more second
# for each _MIN_BYTES_PER_SECOND of its database. That is a sixth of its speed on a busy CPU.
_START_TIMEOUT = 600.0
_MIN_BYTES_PER_SECOND = 500_000
_REQUEST_TIMEOUT = 60.0
_POLL_INTERVAL = 0.05

# Seconds until a stopping etcd is killed. It saves its database ten times a second, but would also finish compacting
# its index, which takes long and is of no use.
_STOP_TIMEOUT = 2.0

# Limits per transaction: the number of operations, and the total bytes of keys and values. Larger transactions take
# longer, or etcd rejects them.
_MAX_OPERATIONS = 1000
_MAX_BYTES = 10_000_000

# For each page of a range, etcd counts all keys up to the range's end. So a large range gets larger pages, not more.
_MIN_PAGE_SIZE = 5000
_MAX_PAGES = 32


class DataOperationError(Exception):
    """An operation on etcd's data failed. The message gives the reason.

    The data is not necessarily at fault: etcd exits in the same way whether its data is damaged or it runs out of
    memory.
    """


class BadDataError(DataOperationError):
    """The data itself is damaged or invalid, according to a program that has read it."""


@dataclass(frozen=True)
class KeyValue:
    key: bytes
    value: bytes


class StandaloneEtcd:
    """A client for a standalone etcd's JSON API (https://etcd.io/docs/v3.6/dev-guide/api_grpc_gateway/).

    All methods raise DataOperationError.
    """

    def __init__(self, port: int, identity: Identity | None) -> None:
        self.port = port
        self._etcdctl = ["etcdctl", f"--endpoints=127.0.0.1:{port}"]
        self._connection = HTTPConnection("127.0.0.1", port, timeout=_REQUEST_TIMEOUT)
        if identity is not None:
            flags = {"cert": identity.certificate, "key": identity.key, "cacert": identity.authorities}
            self._etcdctl += [f"--{name}={file}" for name, file in flags.items()] + ["--insecure-skip-tls-verify"]
            self._connection = HTTPSConnection(
                "127.0.0.1", port, timeout=_REQUEST_TIMEOUT, context=identity.own_server_context
            )

    def disable_auth(self) -> None:
        """Disable authentication, because requests to the JSON API are not authenticated as any etcd user."""
        run([*self._etcdctl, "auth", "disable"])

    def save_snapshot(self, target: Path) -> None:
        run([*self._etcdctl, "snapshot", "save", str(target)])

    def read(self, key: str) -> bytes:
        """Return a key's value, or b"" if the key does not exist."""
        return next((pair.value for pair in self._read({"key": _encode(key)})), b"")

    def read_prefix(self, prefix: str) -> list[KeyValue]:
        """Return all keys with this prefix."""
        return self._read(_range(prefix))

    def scan_prefix(self, prefix: str) -> Iterator[KeyValue]:
        """Yield all keys with this prefix. Only one page of keys is in memory at a time."""
        count = int(self._call("kv/range", _range(prefix) | {"count_only": True}).get("count", 0))
        request = _range(prefix) | {"limit": max(_MIN_PAGE_SIZE, count // _MAX_PAGES)}
        while page := self._read(request):
            yield from page
            request["key"] = base64.b64encode(page[-1].key + b"\0").decode()

    def revision(self) -> int:
        return int(self._call("maintenance/status", {})["header"]["revision"])

    def write(self, puts: Mapping[str, str], deleted_prefixes: Iterable[str] = ()) -> None:
        """Write keys, and delete all keys with the given prefixes, in one transaction."""
        operations: list[Any] = [{"requestDeleteRange": _range(prefix)} for prefix in deleted_prefixes]
        operations += [{"requestPut": {"key": _encode(key), "value": _encode(value)}} for key, value in puts.items()]
        self._call("kv/txn", {"success": operations})

    def put_all(self, pairs: Iterable[tuple[str, str]]) -> None:
        """Write any number of keys, in as many transactions as they need."""
        for batch in batched(pairs, _MAX_OPERATIONS, strict=False):
            self.write(dict(batch))

    def replay_journal(self, lines: Iterable[bytes]) -> int:
        """Apply all changes of a journal. Returns its last revision, or 0 if it is empty."""
        batch: dict[str, str | None] = {}
        batch_bytes = last_revision = 0
        for revision, changes in journal.decode(lines):
            for key, value in changes.items():  # one revision may delete millions of keys
                batch[key] = value
                batch_bytes += len(key) + len(value or "")
                if len(batch) >= _MAX_OPERATIONS or batch_bytes >= _MAX_BYTES:
                    self._apply(batch)
                    batch, batch_bytes = {}, 0
            last_revision = revision
        self._apply(batch)
        return last_revision

    def disarm(self) -> None:
        """Disarm all alarms. Alarms are restored along with the data, and etcd rejects writes while any is active."""
        for alarm in self._call("maintenance/alarm", {"action": "GET"}).get("alarms", []):
            self._call("maintenance/alarm", {"action": "DEACTIVATE", **alarm})

    def _read(self, range_request: Mapping[str, object]) -> list[KeyValue]:
        pairs = self._call("kv/range", range_request).get("kvs", [])
        return [KeyValue(base64.b64decode(one["key"]), base64.b64decode(one.get("value", ""))) for one in pairs]

    def _apply(self, changes: Changes) -> None:
        operations = [
            {"requestDeleteRange": {"key": key}} if value is None else {"requestPut": {"key": key, "value": value}}
            for key, value in changes.items()
        ]
        if operations:
            self._call("kv/txn", {"success": operations})

    def _call(self, method: str, request: object) -> Any:  # noqa: ANN401 - etcd's JSON responses are untyped
        try:
            self._connection.request("POST", f"/v3/{method}", json.dumps(request))
            response = self._connection.getresponse()
            body = response.read()
        except (OSError, HTTPException) as error:
            raise DataOperationError(f"etcd does not answer {method}: {error!r}") from error
        if response.status != 200:
            raise DataOperationError(f"etcd rejected {method}: {body[:200].decode(errors='replace')}")
        return json.loads(body)


@contextmanager
def run_standalone(
    data_dir: Path, first_member: FirstMember, identity: Identity | None, memory_share: float = 1
) -> Iterator[StandaloneEtcd]:
    """Run etcd on a data dir for the duration of the `with` block, with authentication disabled.

    If the data dir is empty, etcd creates a new cluster. `identity` is this process's TLS identity, or None without
    TLS. etcd gets `memory_share` of this process's GOMEMLIMIT. Raises DataOperationError if etcd does not start.
    """
    environment = command.environment_without_log_settings()
    if environment.get("GOMEMLIMIT", "").isdigit():
        environment["GOMEMLIMIT"] = str(int(int(environment["GOMEMLIMIT"]) * memory_share))
        environment["GOGC"] = "400"  # within that limit, collect garbage less often, so that etcd starts sooner
    timeout = _START_TIMEOUT + sum(file.stat().st_size for file in data_dir.rglob("db")) / _MIN_BYTES_PER_SECOND
    with (
        _reserved_port() as port,
        subprocess.Popen(
            command.standalone(data_dir, first_member, port, identity),
            stdin=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            env=environment,
            encoding="utf-8",
        ) as process,
    ):
        try:
            etcd = StandaloneEtcd(port, identity)
            _wait_until_started(process, etcd, timeout)
            etcd.disarm()
            yield etcd
        finally:
            process.terminate()
            try:
                process.wait(_STOP_TIMEOUT)
            except subprocess.TimeoutExpired:
                process.kill()


def run(arguments: Iterable[str], error_type: type[DataOperationError] = DataOperationError) -> str:
    """Run a program, and return its output. Raises `error_type` if it fails, and DataOperationError if it is killed."""
    program, *options = arguments
    # etcdctl rejects a flag if the matching environment variable is also set, and users of etcdctl may have set some.
    environment = {variable: value for variable, value in os.environ.items() if not variable.startswith("ETCDCTL_")}
    result = subprocess.run(
        [program, *options],
        capture_output=True,
        encoding="utf-8",
        check=False,
        stdin=subprocess.DEVNULL,
        env=environment,
    )
    if result.returncode != 0:
        raise (error_type if result.returncode > 0 else DataOperationError)(
            _failure_text(program, result.returncode, result.stderr or result.stdout)
        )
    return result.stdout


@cache
def etcd_version() -> tuple[int, ...]:
    """Return the minor version of etcd, such as (3, 7). Raises DataOperationError."""
    return versions.parse(run(["etcd", "--version"]))


def revision_of(database: Path) -> int:
    """Return the newest revision in a snapshot, or in the database of a stopped member.

    etcdutl reads the whole file for this. Raises BadDataError if the file is damaged, DataOperationError if etcdutl was
    killed, and OSError.
    """
    with database.open("rb"):  # raises OSError for an unreadable file, which would otherwise be reported as damaged
        status = run(["etcdutl", "snapshot", "status", str(database), "--write-out=json"], BadDataError)
    return int(json.loads(status)["revision"])


def _wait_until_started(process: subprocess.Popen[str], etcd: StandaloneEtcd, timeout: float) -> None:
    deadline = time.monotonic() + timeout
    while True:
        try:
            etcd.disable_auth()
        except DataOperationError as error:
            if process.poll() is not None:
                assert process.stderr is not None
                raise DataOperationError(_failure_text("etcd", process.returncode, process.stderr.read())) from None
            if time.monotonic() > deadline:
                raise DataOperationError(f"etcd has not started within {timeout:.0f} s: {error}") from None
            time.sleep(_POLL_INTERVAL)
        else:
            return


def _failure_text(program: str, exit_code: int, output: str) -> str:
    """Return why a program failed. Timestamps are omitted, so that the same failure always gives the same message."""
    if exit_code < 0:
        return f"{program} was killed by signal {-exit_code}"
    lines = output.splitlines() or ["no output"]
    reason = next((line for line in lines if line.startswith("panic: ")), lines[-1])
    logged_error = re.search(r'"error":"((?:\\.|[^"])*)"', reason)
    return f"{program} exited with {exit_code}: {logged_error[1] if logged_error else reason}"


@contextmanager
def _reserved_port() -> Iterator[int]:
    """Yield a port for etcd to listen on, and keep the OS from assigning it to another socket during the block.

    A free port that is not reserved could be assigned elsewhere, even to etcd's own peer listener, which binds an
    ephemeral port first. The placeholder socket never listens, so SO_REUSEADDR lets etcd bind the same port. On macOS,
    the two sockets must be bound to different addresses.
    """
    with socket.socket() as placeholder:
        placeholder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        placeholder.bind(("", 0))
        yield placeholder.getsockname()[1]


def _range(prefix: str) -> dict[str, object]:
    """Return the range of all keys with this prefix, for the JSON API."""
    return {"key": _encode(prefix), "range_end": _encode(prefix[:-1] + chr(ord(prefix[-1]) + 1))}


def _encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()
