"""A fake backup service with two snapshots."""

import hashlib
from types import SimpleNamespace

CONTENT = bytes(range(100))
NAMED = {"named_counters": 2, "named_sum": 318}


def snapshot(name, count):
    fixed_fields = {"time": "2030-01-01T00:00:00.000Z", "reason": "schedule", "revision": 100, "size": 3 << 20}
    return {"name": name, "count": count, "proven": "yes", "log": "", "sha256": "0", **fixed_fields, **NAMED}


class FakeBackup:
    """Stands in for `backup.service.Backup`."""

    max_upload_bytes = 1 << 30

    def __init__(self, folder):
        self.exported = {"export-1": folder / "exported"}
        self.exported["export-1"].write_bytes(CONTENT)
        self.sha256 = hashlib.sha256(CONTENT).hexdigest()
        self.summary = SimpleNamespace(describe=lambda taken: taken)

    def overview(self, needed):
        log = {"complete_to": 120, "complete_at": "2030-01-01T00:00:01Z", "lag_seconds": 0.4, "problem": None}
        listed = [snapshot("snapshot-1", 10), snapshot("snapshot-2", 12)]
        return {"snapshots": listed, "log": log, "passed_over": ["snapshot-9: its file is gone"], "offsite": None}

    def take_snapshot(self, reason):
        return snapshot(f"snapshot-of-{reason}", 12)

    def totals_in(self, name):
        return {"": 10, "credit-notes": 311, "invoices": 7}

    def totals_in_bucket(self):
        return {"": 12, "credit-notes": 300, "invoices": 1000, "refunds": 2}

    def upload(self, parts):
        return snapshot("snapshot-of-upload", len(b"".join(parts)))

    def export(self, name):
        return {"name": "export-1", "sha256": self.sha256, "size": len(CONTENT), "count": 12, "source": name, **NAMED}
