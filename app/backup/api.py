"""The backup service's HTTP API for snapshots and the journal. Responses are JSON, except for files."""

import logging
from collections.abc import Iterator
from typing import NoReturn

import falcon

from backup.problems import FAILURES, UnknownSnapshotError
from backup.service import Backup
from member.standalone_etcd import BadDataError
from service import files
from service.falcon_app import MAX_QUOTED, new_app

_log = logging.getLogger(__name__)

# The snapshot reasons that clients may specify. The backup service uses other reasons internally.
_CLIENT_REASONS = ("request", "down", "stop")

_BLOCK_BYTES = 1 << 20


def create_app(backup: Backup) -> falcon.App[falcon.Request, falcon.Response]:
    resources = {
        "/snapshots": Snapshots,
        "/exports": Exports,
        "/files": Files,
        "/files/{name}": File,
        "/journals/{name}": Journal,
        "/totals/{name}": Totals,
        "/offsite/totals": OffsiteTotals,
    }
    app = new_app({path: resource(backup) for path, resource in resources.items()})
    for failure in FAILURES:
        app.add_error_handler(failure, _raise_unavailable)
    app.add_error_handler(UnknownSnapshotError, _raise_not_found)
    app.add_error_handler(BadDataError, _raise_unprocessable)
    return app


class Resource:
    def __init__(self, backup: Backup) -> None:
        self._backup = backup


class Snapshots(Resource):
    """`GET /snapshots` lists the snapshots and the journal's status. `POST /snapshots` takes a snapshot."""

    def on_get(self, request: falcon.Request, response: falcon.Response) -> None:
        """Return the overview. `?needed=NAME` protects a snapshot from cleanup until a request names another one.

        The controller also sends the parameters `epoch` and `cluster`, which come from its record.
        """
        if (epoch := request.get_param_as_int("epoch")) is not None:
            self._backup.note_record(request.get_param_as_int("cluster", required=True), epoch)
        response.media = self._backup.overview(request.get_param("needed", default=""))

    def on_post(self, request: falcon.Request, response: falcon.Response) -> None:
        """Take a snapshot. With `?leader=etcdN`, take it only if that member is the leader."""
        reason = request.get_param("reason", default="request")
        if reason not in _CLIENT_REASONS:
            raise falcon.HTTPBadRequest(
                description=f"reason is {reason[:MAX_QUOTED]!r}, but must be one of {', '.join(_CLIENT_REASONS)} "
                "(request if not given)."
            )
        leader = request.get_param("leader")
        if leader is not None and not self._backup.is_leader(leader):
            raise falcon.HTTPConflict(description=f"{leader[:MAX_QUOTED]} is not the leader.")
        snapshot = self._backup.take_snapshot(reason)
        response.media, response.status = self._backup.summary.describe(snapshot), falcon.HTTP_201


class Exports(Resource):
    """`POST /exports?snapshot=NAME` creates a file to restore a deployment from. `GET /files/NAME` downloads it."""

    def on_post(self, request: falcon.Request, response: falcon.Response) -> None:
        export = self._backup.export(request.get_param("snapshot", default="latest"))
        response.media, response.status = export, falcon.HTTP_201


class Files(Resource):
    """`PUT /files` receives a snapshot that was taken elsewhere."""

    def on_put(self, request: falcon.Request, response: falcon.Response) -> None:
        size, max_size = request.content_length or 0, self._backup.max_upload_bytes
        if size > max_size:
            raise falcon.HTTPContentTooLarge(
                description=f"the file has {size:,} bytes, but the members' volumes can restore at most {max_size:,}. "
                "First give this deployment the etcdStorage and etcdMemoryLimit of the one that the file is from"
            )
        body = iter(lambda: request.bounded_stream.read(_BLOCK_BYTES), b"")
        response.media, response.status = self._backup.summary.describe(self._backup.upload(body)), falcon.HTTP_201


class File(Resource):
    """`GET /files/NAME` returns a snapshot or an exported file. It supports the `Range` header."""

    def on_get(self, request: falcon.Request, response: falcon.Response, name: str) -> None:
        path = self._backup.exported.get(name)
        if path is None and name.startswith("export-"):
            raise UnknownSnapshotError(
                "This export is gone, because another export has replaced it, or the backup service has restarted. "
                "Export again, one at a time."
            )
        if path is None:
            snapshot = self._backup.find_snapshot(name)
            path = self._backup.verified_file(snapshot)
            response.set_header("X-Sha256", snapshot.sha256)  # of the whole file
        size = path.stat().st_size
        first, last = request.range or (0, -1)
        end = min(last + 1, size) if last >= 0 else size
        if request.range and 0 <= first < end:
            response.status = falcon.HTTP_206
            response.content_range = (first, end - 1, size)
        else:  # a range outside the file may be ignored (RFC 9110 14.2)
            first, end = 0, size
        response.content_type = "application/octet-stream"
        response.set_stream(files.read(path, first, end), end - first)


class Journal(Resource):
    """`GET /journals/NAME` returns the journal lines that follow a snapshot."""

    def on_get(self, _request: falcon.Request, response: falcon.Response, name: str) -> None:
        response.content_type = "text/plain"
        response.stream = _in_blocks(self._backup.journal_after(self._backup.find_snapshot(name)))


class Totals(Resource):
    """`GET /totals/NAME` returns a snapshot's totals, keyed by counter name. An invalid total is null."""

    def on_get(self, _request: falcon.Request, response: falcon.Response, name: str) -> None:
        response.media = {"totals": self._backup.totals_in(name)}


class OffsiteTotals(Resource):
    """`GET /offsite/totals` returns the bucket's current totals, in the same format as `GET /totals/NAME`."""

    def on_get(self, _request: falcon.Request, response: falcon.Response) -> None:
        response.media = {"totals": self._backup.totals_in_bucket()}


def _in_blocks(lines: Iterator[bytes]) -> Iterator[bytes]:
    """Join lines into larger blocks, because the WSGI server sends each yielded item separately."""
    block = bytearray()
    for line in lines:
        block += line
        if len(block) >= _BLOCK_BYTES:
            yield bytes(block)
            block.clear()
    yield bytes(block)


def _raise_unavailable(request: falcon.Request, _response: falcon.Response, error: Exception, *_: object) -> NoReturn:
    _log.warning("can't handle %s %s: %s", request.method, request.path, error)
    raise falcon.HTTPServiceUnavailable(description=str(error), retry_after=1)


def _raise_not_found(_request: falcon.Request, _response: falcon.Response, error: Exception, *_: object) -> NoReturn:
    raise falcon.HTTPNotFound(description=str(error))


def _raise_unprocessable(
    _request: falcon.Request, _response: falcon.Response, error: Exception, *_: object
) -> NoReturn:
    raise falcon.HTTPUnprocessableEntity(description=f"etcd can't start from this file: {error}")
