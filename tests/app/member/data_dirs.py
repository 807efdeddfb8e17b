"""Helpers that create fake data dirs without running etcd."""

import json


def fill_data_dir(path, epoch=None):
    """Make a data dir look as if etcd had used it."""
    wal_file = path / "member" / "wal" / "0.wal"
    wal_file.parent.mkdir(parents=True)
    wal_file.touch()
    if epoch is not None:
        # The marker includes the extra fields that earlier releases wrote.
        (path / "marker").write_text(json.dumps({"epoch": epoch, "life": 1, "state": "started"}))
