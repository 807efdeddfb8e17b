import json

import pytest

from controller import backup_client
from controller.facts import BackupFacts, BucketFacts
from controller.record import Record
from member.messages import DataVersion
from service import web


def test_damaged_files_count_and_uploads_have_epoch_0(monkeypatch):
    overview = {"snapshots": [], "newest": "", "end": None, "passed_over": ["a: it is damaged"]}
    monkeypatch.setattr(web, "call", lambda *_: json.dumps(overview))
    assert backup_client.observe("", None, Record()) == BackupFacts(is_empty=False)
    overview["snapshots"] = [{"name": "b", "epoch": 3, "revision": 9, "is_state": False}]
    assert backup_client.observe("", None, Record()).snapshots == {"b": DataVersion(0, 9)}


@pytest.mark.parametrize(
    ("offsite", "bucket"),
    [
        (None, BucketFacts()),
        ({"last_epoch": 7, "may_have_count": True, "problem": None}, BucketFacts(7, may_have_count=True)),
        ({"last_epoch": 0, "may_have_count": True, "problem": "it is away"}, BucketFacts(0, True, "it is away")),
    ],
)
def test_state_of_the_bucket_is_read(monkeypatch, offsite, bucket):
    overview = {"snapshots": [], "newest": "", "end": None, "passed_over": [], "offsite": offsite}
    monkeypatch.setattr(web, "call", lambda *_: json.dumps(overview))
    assert backup_client.observe("", None, Record()) == BackupFacts(bucket=bucket)
