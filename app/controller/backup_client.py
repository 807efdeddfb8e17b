"""Calls to backup: which snapshots it has, how far its journal goes, and what it knows of its bucket."""

import json
from urllib.parse import urlencode

from controller.facts import BackupFacts, BucketFacts
from controller.record import Record
from member.messages import DataVersion
from service import web
from service.tls import Identity

# Seconds. Members that wait for an order wait for this call, too.
_TIMEOUT = 1.0


def observe(url: str, identity: Identity | None, record: Record) -> BackupFacts | None:
    """Return backup's snapshots, or None if backup does not answer or has not read its volume yet.

    `identity` is the controller's own, or None without TLS. From the record, backup learns which snapshot it must
    keep, and which cluster is this deployment's.
    """
    needed = record.open_request.snapshot if record.open_request else ""
    query = urlencode({"needed": needed, "epoch": record.epoch, "cluster": record.cluster_id})
    try:
        overview = json.loads(web.call(f"{url}/snapshots?{query}", _TIMEOUT, identity))
        snapshots = {
            snapshot["name"]: DataVersion(snapshot["epoch"] if snapshot["is_state"] else 0, snapshot["revision"])
            for snapshot in overview["snapshots"]
        }
        journal_end = DataVersion(*overview["end"]) if overview["end"] else None
        is_empty = not snapshots and not overview["passed_over"]
        bucket = BucketFacts()
        if offsite := overview.get("offsite"):  # earlier releases lack it
            flags = {name: offsite.get(name, False) for name in ("has_other_history", "is_readable", "is_awaited")}
            bucket = BucketFacts(offsite["last_epoch"], offsite["may_have_count"], offsite["problem"] or "", **flags)
        return BackupFacts(snapshots, overview["newest"], journal_end, is_empty, bucket)
    except (web.WebError, ValueError, KeyError, TypeError):
        return None
