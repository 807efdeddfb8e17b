import json
from dataclasses import replace

import pytest

from controller.record import (
    IN_PROGRESS,
    Divergence,
    ManualRequest,
    Record,
    RecordError,
    RequestKind,
    RequestProgress,
    encode_record,
    parse_record,
)

RECORD = Record(
    4,
    0xABC,
    frozenset({0, 2}),
    "pod-1",
    3,
    ManualRequest("a", RequestKind.SNAPSHOT, "snapshot-1", back=True),
    RequestProgress("a", IN_PROGRESS, 3),
    (3, 6),
    {0: "claim-0", 2: "claim-2"},
    Divergence(4, frozenset({0, 2})),
)


@pytest.mark.parametrize("record", [Record(), RECORD])
def test_record_survives_encoding_and_parsing(record):
    assert parse_record(encode_record(record, "controller-1 17")) == record


def test_format_1_is_migrated():
    voters = [{"member": 0, "learner": False}, {"member": 1, "learner": False}, {"member": 2, "learner": True}]
    cluster = {"epoch": {"number": 7, "cluster": 99}, "voters": voters}
    data = {"format": "1", "epoch": "7", "cluster": json.dumps(cluster), "step": '["a", "done"]'}
    assert parse_record(data) == Record(7, 99, frozenset({0, 1}), progress=RequestProgress("a"))


def test_step_with_all_four_parts_is_read():
    data = encode_record(RECORD, "controller-1 17")
    del data["since"]
    assert parse_record(data | {"step": '["a", "holding", 3, ""]'}) == RECORD


def test_record_of_earlier_release_lacks_newer_keys():
    data = encode_record(RECORD, "controller-1 17")
    del data["claims"], data["diverged"]
    assert parse_record(data) == replace(RECORD, claim_uids={}, divergence=Divergence())


@pytest.mark.parametrize("wish", ['"empty"', '"snapshot", "snapshot": "old"'])
@pytest.mark.parametrize(("ending", "is_back"), [("", False), (', "back": true', True)])
def test_handwritten_request_rolls_back_only_explicitly(wish, ending, is_back):
    assert parse_record({"request": f'{{"id": "a", "wish": {wish}{ending}}}'}).request.back == is_back


@pytest.mark.parametrize(
    ("data", "reason"),
    [
        ({"format": "3"}, "format is '3', but must be 2"),
        ({"format": "2", "epoch": "x"}, "the record can't be read"),
        (encode_record(RECORD, "") | {"claims": "7"}, "the record can't be read"),
        ({"request": "{"}, "key 'request'"),
        ({"request": '{"id": "", "wish": "empty"}'}, "its id is ''"),
        ({"request": '{"id": "a", "wish": "fly"}'}, "'fly'"),
        ({"request": '{"id": "a", "wish": "empty", "back": "no"}'}, "back is 'no', but must be true or false"),
        ({"request": '{"id": "a", "wish": "snapshot"}'}, "it names no snapshot"),
        ({"request": '{"id": "a", "wish": "replace", "member": true}'}, "it names no member"),
    ],
)
def test_unreadable_record_raises_with_reason(data, reason):
    with pytest.raises(RecordError, match=reason):
        parse_record(data)
