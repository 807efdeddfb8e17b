"""Calls to backup: which snapshots it has, how far its journal goes, and what it knows of its bucket."""

import json
from urllib.parse import quote

from controller.facts import BackupFacts, BucketFacts
from member.messages import DataVersion
from service import web
from service.tls import Identity

# Seconds. Members that wait for an order wait for this call, too.
_TIMEOUT = 1.0


def observe(url: str, identity: Identity | None, needed: str) -> BackupFacts | None:
    """Return backup's snapshots, or None if backup does not answer or has not read its volume yet.

    `identity` is the controller's own, or None without TLS. `needed` names a snapshot that backup must keep, or is "".
    """
    try:
        overview = json.loads(web.call(f"{url}/snapshots?needed={quote(needed)}", _TIMEOUT, identity))
        snapshots = {
            snapshot["name"]: DataVersion(snapshot["epoch"] if snapshot["is_state"] else 0, snapshot["revision"])
            for snapshot in overview["snapshots"]
        }
        journal_end = DataVersion(*overview["end"]) if overview["end"] else None
        is_empty = not snapshots and not overview["passed_over"]
        bucket = BucketFacts()
        if offsite := overview.get("offsite"):  # earlier releases lack it
            bucket = BucketFacts(offsite["last_epoch"], offsite["may_have_count"], offsite["problem"] or "")
        return BackupFacts(snapshots, overview["newest"], journal_end, is_empty, bucket)
    except (web.WebError, ValueError, KeyError, TypeError):
        return None
