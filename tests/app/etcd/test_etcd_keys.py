import pytest

from etcd import keys
from etcd.errors import UnreadableKeyError


def test_same_key_differs_between_counters():
    assert len({keys.result_key(name, "a") for name in ("", "orders", "tickets")}) == 3


@pytest.mark.parametrize("value", [b"", b"1 2", b"\n", b"one", b"-1", b"1.5", "\u0661".encode(), b"9" * 5000])
def test_invalid_value_is_not_a_total(value):
    assert keys.parse_total(value) is None


@pytest.mark.parametrize("value", [b"", b"one", b"3 1 00\n", b"3 -1 00", b"3 1 2 w/a/1", "\u0661".encode()])
def test_invalid_epoch_raises_unreadable_key_error(value):
    with pytest.raises(UnreadableKeyError, match="the key b'epoch' has the value"):
        keys.epoch_in(value)


@pytest.mark.parametrize("value", [b"5000000000\n", b"5000000000\r\n", b" 5000000000 "])
def test_spaces_around_a_total_are_allowed(value):
    assert keys.parse_total(value) == keys.first_number(value) == 5_000_000_000
