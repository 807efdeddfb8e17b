"""A client for the backup service, which reports its snapshots, the end of its journal, and the bucket's state."""

import json
from urllib.parse import urlencode

from controller.facts import BackupFacts, BucketFacts
from controller.record import Record
from member.messages import DataVersion
from service import web
from service.tls import Identity

# Request timeout, in seconds. It is short because a slow request also delays the members that wait for an order.
_TIMEOUT = 1.0


def observe(url: str, identity: Identity | None, record: Record) -> BackupFacts | None:
    """Return the backup service's state, or None if the service is unreachable or has not read its volume yet.

    `identity` is the controller's TLS identity, or None without TLS. The request passes on parts of `record`, which
    tell the backup service which snapshot it must keep, and which etcd cluster belongs to this deployment.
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
        if offsite := overview.get("offsite"):  # earlier releases don't send this field
            flags = {name: offsite.get(name, False) for name in ("has_other_history", "is_readable", "is_awaited")}
            bucket = BucketFacts(offsite["last_epoch"], offsite["may_have_count"], offsite["problem"] or "", **flags)
        return BackupFacts(snapshots, overview["newest"], journal_end, is_empty, bucket)
    except web.WebError, ValueError, KeyError, TypeError:
        return None
