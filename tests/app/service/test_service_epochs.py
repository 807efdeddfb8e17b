import pytest

from service.epochs import Epoch, Format1, View, parse_epoch


@pytest.mark.parametrize(
    ("value", "epoch"),
    [
        (b"3 1 00", Epoch(3, 1)),
        (b"3 1 2 17 w/a/1 w/b/2", Epoch(3, 1, View(2, 1, 17, living=frozenset({"w/a/1", "w/b/2"})))),
        (b"1 0 0 0", Epoch(1, 0, View())),
        (b"5 3 000", Epoch(5, 3, format_1=Format1.STOPPING)),
    ],
)
def test_epoch_is_parsed_as_it_was_encoded(value, epoch):
    assert parse_epoch(value) == epoch
    assert epoch.encode() == value


@pytest.mark.parametrize(
    ("value", "state"), [(b"3", Format1.COMPLETE), (b"3 2 17", Format1.RECOVERING), (b"3 2 0", Format1.RECOVERING)]
)
def test_epoch_of_format_1_is_recognized(value, state):
    assert parse_epoch(value) == Epoch(3, 0, format_1=state)
