"""Snapshot commands. `python -m backup COMMAND` runs them inside the backup pod, and `ha-counter` from outside."""

import argparse
import json
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any
from urllib.parse import quote
from urllib.request import Request

from service import web

# The snapshot fields to print, as a table or as JSON.
_FIELDS = ("name", "time", "reason", "revision", "count", "named_counters", "named_sum", "size", "proven", "log")
_COLUMN_TITLES = {"named_counters": "named counters", "named_sum": "their sum", "log": "log after it"}
_NUMERIC_FIELDS = ("revision", "count", "named_counters", "named_sum", "size")

# Request timeout, in seconds. The slowest requests start a temporary etcd from a snapshot, which takes a quarter of an
# hour with the largest capacity and a busy CPU.
TIMEOUT = 1800.0

# The number of bytes to download per request when reading an exported file.
_PIECE = 4 << 20

# A function that sends a request to the backup service. It takes the method, path, body (bytes or a file) and headers.
# It returns the response body or raises an error.
Call = Callable[..., bytes]

Snapshot = Mapping[str, Any]


def take_snapshot(call: Call, reason: str = "request") -> Snapshot:
    snapshot: Snapshot = json.loads(call("POST", f"/snapshots?reason={reason}"))
    return snapshot


def overview(call: Call) -> Mapping[str, Any]:
    content: Mapping[str, Any] = json.loads(call("GET", "/snapshots"))
    return content


def totals_in(call: Call, snapshot: str) -> Mapping[str, int | None]:
    """Return a snapshot's totals, keyed by counter name. An invalid total is None."""
    totals: Mapping[str, int | None] = json.loads(call("GET", f"/totals/{quote(snapshot, safe='')}"))["totals"]
    return totals


def totals_in_bucket(call: Call) -> Mapping[str, int | None]:
    """Return the bucket's current totals, in the same format as `totals_in`."""
    totals: Mapping[str, int | None] = json.loads(call("GET", "/offsite/totals"))["totals"]
    return totals


def export(call: Call, snapshot: str) -> Mapping[str, Any]:
    """Ask the backup service to export a snapshot. Return the file's metadata, to be passed to `read_export`.

    With "latest", the file contains the newest snapshot plus all later changes from the journal.
    """
    export_info: Mapping[str, Any] = json.loads(call("POST", f"/exports?snapshot={quote(snapshot, safe='')}"))
    return export_info


def read_export(call: Call, export_info: Mapping[str, Any]) -> Iterator[bytes]:
    """Yield an exported file in chunks, because the API server's forwarding slows down during one large response."""
    for start in range(0, export_info["size"], _PIECE):
        yield call("GET", f"/files/{export_info['name']}", headers={"Range": f"bytes={start}-{start + _PIECE - 1}"})


def upload(call: Call, file: object) -> Snapshot:
    """Upload a snapshot that was taken elsewhere. The backup service accepts it only if etcd can start from it."""
    snapshot: Snapshot = json.loads(call("PUT", "/files", file))
    return snapshot


def add_commands(parser: argparse.ArgumentParser) -> None:
    """Add the subcommands to a parser. Pass the parsed arguments to `run`."""
    commands = parser.add_subparsers(title="commands", dest="command", metavar="COMMAND")
    helps = {
        "snapshot": "take a snapshot, and verify it",
        "snapshots": "list the snapshots, and show the journal's status",
        "export": "export a snapshot to stdout, as a file to restore a deployment from",
        "upload": "add a snapshot from stdin, if etcd can start from it",
    }
    parsers = {name: commands.add_parser(name, help=text, description=text) for name, text in helps.items()}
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
    """Format the overview as a table or as JSON."""
    if output_format == "json":
        snapshots = [{field: one[field] for field in _FIELDS} for one in content["snapshots"]]
        return json.dumps({"snapshots": snapshots, "offsite": content["offsite"]})
    log = content["log"]
    journal_status = "none yet"
    if log["complete_at"] is not None:
        journal_status = f"complete to {log['complete_to']} at {log['complete_at']}, {log['lag_seconds']:.1f} s ago"
    return "\n".join(
        [
            format_table(content["snapshots"]),
            f"journal: {journal_status}{'; ' if log['problem'] else ''}{log['problem'] or ''}",
            *([f"bucket: {describe_bucket(content['offsite'])}"] if content["offsite"] else []),
            *(f"can't use {sentence}" for sentence in content["passed_over"]),
        ]
    )


def describe_count(content: Mapping[str, Any]) -> str:
    """Return a one-line summary of the counters in a snapshot or an exported file."""
    count, counters = f"count {content['count']}", content["named_counters"]
    if counters is None:
        return f"{count}, named counters unknown"
    if not counters:
        return count
    return f"{count}, {counters} named counter{'s' if counters > 1 else ''} with a sum of {content['named_sum']}"


def describe_bucket(offsite: Mapping[str, Any]) -> str:
    """Return the age of the newest copy in the bucket, and the bucket's URL and problem if `offsite` has them."""
    age = offsite["age"]
    copy = "no complete copy since backup started" if age is None else f"newest copy {age:,.0f} s old"
    if offsite.get("read_only"):
        copy = "read-only"
    elif offsite.get("awaits_resume"):
        copy = "no uploads until counting is resumed"
    return "; ".join(filter(None, (offsite.get("url"), copy, offsite["problem"])))


def format_table(snapshots: Sequence[Snapshot]) -> str:
    """Return a table of snapshots, with numbers right-aligned and all other columns left-aligned."""
    rows = [[_COLUMN_TITLES.get(field, field) for field in _FIELDS]]
    rows += [[_format_cell(field, snapshot[field]) for field in _FIELDS] for snapshot in snapshots]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return "\n".join(
        "  ".join(
            cell.rjust(width) if field in _NUMERIC_FIELDS else cell.ljust(width)
            for field, cell, width in zip(_FIELDS, row, widths, strict=True)
        ).rstrip()
        for row in rows
    )


def _format_cell(field: str, value: Any) -> str:  # noqa: ANN401 - any JSON value
    if value is None:
        return "unknown"
    return f"{value / 2**20:.1f} MiB" if field == "size" else str(value)
