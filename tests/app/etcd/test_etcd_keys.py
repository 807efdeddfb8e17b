import pytest

from etcd import keys
from etcd.epochs import Epoch, View, parse_epoch


def test_same_key_differs_between_counters():
    assert len({keys.result_key(name, "a") for name in ("", "orders", "tickets")}) == 3


@pytest.mark.parametrize("value", [b"", b"1 2", b"\n", b"one", b"-1", b"1.5", "\u0661".encode(), b"9" * 5000])
def test_invalid_value_is_not_a_total(value):
    assert keys.parse_total(value) is None


@pytest.mark.parametrize(
    ("value", "epoch"),
    [
        (b"3 1 00", Epoch(3, 1)),
        (b"3 1 2 17 w/a/1 w/b/2", Epoch(3, 1, View(2, 1, 17, living=frozenset({"w/a/1", "w/b/2"})))),
        (b"1 0 0 0", Epoch(1, 0, View())),
    ],
)
def test_epoch_is_parsed_as_it_was_encoded(value, epoch):
    assert parse_epoch(value) == epoch
    assert epoch.encode() == value


@pytest.mark.parametrize("value", [b"3", b"3 2 17"])
def test_epoch_of_format_1_is_recognized(value):
    assert parse_epoch(value) == Epoch(3, 0, is_format_1=True)


@pytest.mark.parametrize("value", [b"5000000000\n", b"5000000000\r\n", b" 5000000000 "])
def test_spaces_around_a_total_are_allowed(value):
    assert keys.parse_total(value) == keys.first_number(value) == 5_000_000_000
