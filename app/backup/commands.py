"""Commands for snapshots. `python -m backup COMMAND` runs them in backup's pod, and `ha-counter` elsewhere."""

import argparse
import json
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any
from urllib.parse import quote
from urllib.request import Request

from service import web

# The fields of a snapshot that are printed, in the table and in JSON. Earlier releases lack those on named counters.
_FIELDS = ("name", "time", "reason", "revision", "count", "named_counters", "named_sum", "size", "proven", "log")
_COLUMN_TITLES = {"named_counters": "named counters", "named_sum": "their sum", "log": "log after it"}
_NUMERIC_FIELDS = ("revision", "count", "named_counters", "named_sum", "size")

# Seconds. The slowest requests start an etcd with a large file.
TIMEOUT = 600.0

# The bytes of an exported file that one request gets.
_PIECE = 4 << 20

# A function that sends a request to backup. It takes the method, path, body (bytes or a file) and headers, and returns
# the response's body, or raises an error.
Call = Callable[..., bytes]

Snapshot = Mapping[str, Any]


def take_snapshot(call: Call, reason: str = "request") -> Snapshot:
    snapshot: Snapshot = json.loads(call("POST", f"/snapshots?reason={reason}"))
    return snapshot


def overview(call: Call) -> Mapping[str, Any]:
    content: Mapping[str, Any] = json.loads(call("GET", "/snapshots"))
    return content


def totals_in(call: Call, snapshot: str) -> Mapping[str, int | None]:
    """Return the totals in a snapshot, by the names of their counters. A total is None if it is invalid."""
    totals: Mapping[str, int | None] = json.loads(call("GET", f"/totals/{quote(snapshot, safe='')}"))["totals"]
    return totals


def totals_in_bucket(call: Call) -> Mapping[str, int | None]:
    """Return the totals that the bucket has now, as `totals_in` does."""
    totals: Mapping[str, int | None] = json.loads(call("GET", "/offsite/totals"))["totals"]
    return totals


def export(call: Call, snapshot: str) -> Mapping[str, Any]:
    """Have backup make a file from which a deployment can start. Return its description, which `read_export` takes.

    With "latest", the file has the newest snapshot, and all changes in the journal after it.
    """
    export_info: Mapping[str, Any] = json.loads(call("POST", f"/exports?snapshot={quote(snapshot, safe='')}"))
    return export_info


def read_export(call: Call, export_info: Mapping[str, Any]) -> Iterator[bytes]:
    """Yield an exported file in pieces. If it were sent at once, the API server would forward it ever more slowly."""
    for start in range(0, export_info["size"], _PIECE):
        yield call("GET", f"/files/{export_info['name']}", headers={"Range": f"bytes={start}-{start + _PIECE - 1}"})


def upload(call: Call, file: object) -> Snapshot:
    """Add a snapshot that was taken elsewhere, if etcd can start from it."""
    snapshot: Snapshot = json.loads(call("PUT", "/files", file))
    return snapshot


def add_commands(parser: argparse.ArgumentParser) -> None:
    """Add the commands to a parser. `run` takes the arguments that it parses."""
    commands = parser.add_subparsers(title="commands", dest="command", metavar="COMMAND")
    helps = {
        "snapshot": "take a snapshot, and verify it",
        "snapshots": "list the snapshots, and show how far the journal goes",
        "export": "write a file to stdout from which a deployment can start",
        "upload": "add a snapshot from stdin, if etcd can start from it",
    }
    parsers = {name: commands.add_parser(name, help=text, description=text) for name, text in helps.items()}
    # In earlier versions, this option skipped the wait until the snapshot was verified. It has no effect now.
    parsers["snapshot"].add_argument("--no-wait", action="store_true", help=argparse.SUPPRESS)
    parsers["snapshots"].add_argument("--format", choices=("table", "json"), default="table", help="(default: table)")
    parsers["export"].add_argument(
        "snapshot",
        metavar="SNAPSHOT",
        help="a snapshot's name, or `latest` for the newest one with the journal after it",
    )


def run(arguments: argparse.Namespace, port: int) -> int:
    """Run the parsed command on the server at this port. Returns the exit code: 0 after success, else 1."""

    def call(method: str, path: str, body: Any = None, headers: Mapping[str, str] | None = None) -> bytes:  # noqa: ANN401
        request = Request(f"http://127.0.0.1:{port}{path}", body, dict(headers or {}), method=method)
        return web.response_body(request, TIMEOUT)

    try:
        match arguments.command:
            case "snapshot":
                print(format_table([take_snapshot(call)]))
            case "snapshots":
                print(format_overview(overview(call), arguments.format))
            case "export":
                export_info = export(call, arguments.snapshot)
                sys.stdout.buffer.writelines(read_export(call, export_info))
                print(
                    f"{export_info['size']} bytes, {describe_count(export_info)}, sha256 {export_info['sha256']}",
                    file=sys.stderr,
                )
            case "upload":
                print(format_table([upload(call, sys.stdin.buffer)]))
    except web.WebError as error:
        print(error, file=sys.stderr)
        return 1
    return 0


def format_overview(content: Mapping[str, Any], output_format: str) -> str:
    """Return the overview as a table for people, or as JSON for programs."""
    if output_format == "json":
        snapshots = [{field: one.get(field) for field in _FIELDS} for one in content["snapshots"]]
        return json.dumps({"snapshots": snapshots, "offsite": content.get("offsite")})
    log = content["log"]
    journal_status = "none yet"
    if log["complete_at"] is not None:
        journal_status = f"complete to {log['complete_to']} at {log['complete_at']}, {log['lag_seconds']:.1f} s ago"
    return "\n".join(
        [
            format_table(content["snapshots"]),
            f"journal: {journal_status}{'; ' if log['problem'] else ''}{log['problem'] or ''}",
            *([f"bucket: {describe_bucket(content['offsite'])}"] if content.get("offsite") else []),
            *(f"can't use {sentence}" for sentence in content["passed_over"]),
        ]
    )


def describe_count(content: Mapping[str, Any]) -> str:
    """Return what a snapshot or an exported file has counted, for a line of output."""
    count, counters = f"count {content['count']}", content.get("named_counters")
    if counters is None:
        return f"{count}, named counters unknown"
    if not counters:
        return count
    return f"{count}, {counters} named counter{'s' if counters > 1 else ''} with a sum of {content['named_sum']}"


def describe_bucket(offsite: Mapping[str, Any]) -> str:
    """Return the age of the newest copy in the bucket, and the bucket's URL and problem if `offsite` has them."""
    age = offsite["age"]
    copy = "no complete copy since backup started" if age is None else f"newest copy {age:,.0f} s old"
    if offsite.get("read_only"):  # earlier releases lack it
        copy = "read-only"
    return "; ".join(filter(None, (offsite.get("url"), copy, offsite["problem"])))


def format_table(snapshots: Sequence[Snapshot]) -> str:
    """Return a table of snapshots. Numbers are aligned to the right, and all else to the left."""
    rows = [[_COLUMN_TITLES.get(field, field) for field in _FIELDS]]
    rows += [[_format_cell(field, snapshot.get(field)) for field in _FIELDS] for snapshot in snapshots]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return "\n".join(
        "  ".join(
            cell.rjust(width) if field in _NUMERIC_FIELDS else cell.ljust(width)
            for field, cell, width in zip(_FIELDS, row, widths, strict=True)
        ).rstrip()
        for row in rows
    )


def _format_cell(field: str, value: Any) -> str:  # noqa: ANN401 - of backup's JSON
    if value is None:
        return "unknown"
    return f"{value / 2**20:.1f} MiB" if field == "size" else str(value)
