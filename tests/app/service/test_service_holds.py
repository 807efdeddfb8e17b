import pytest

from service.holds import Acceptance, Hold, HoldReason, parse_acceptance


@pytest.mark.parametrize(
    ("value", "by_default", "with_never"),
    [
        (b"50 70", None, None),
        (b" 50 70\n", None, None),
        (b"50 60", Hold(70, HoldReason.LOSS), None),
        (b"0 0 empty", Hold(70, HoldReason.EMPTY), None),
        (b"80 70 manual", Hold(80, HoldReason.MANUAL), Hold(80, HoldReason.MANUAL)),
        (b"65 60 manual", Hold(70, HoldReason.LOSS), Hold(65, HoldReason.MANUAL)),
        (b"80 70 bucket", Hold(80, HoldReason.OTHER_HISTORY), None),
        (b"80 70 of a later release", Hold(80, HoldReason.MANUAL), Hold(80, HoldReason.MANUAL)),
        (b"70", Hold(70, HoldReason.LOSS), None),
        (b"\xff 70", Hold(70, HoldReason.LOSS), None),
        (b"1800000000000000 70 manual", Hold(70, HoldReason.LOSS), None),
    ],
)
def test_value_decides_the_hold(value, by_default, with_never):
    acceptance = parse_acceptance(value)

    assert (acceptance.hold_in(70), acceptance.hold_in(70, holds_after_loss=False)) == (by_default, with_never)


@pytest.mark.parametrize("value", [b"50 70", b"80 70 manual", b"0 0 empty"])
def test_parsed_value_is_encoded_unchanged(value):
    assert parse_acceptance(value).encode() == value


def test_next_decision_is_later_despite_slow_clock(monkeypatch):
    monkeypatch.setattr("time.time", lambda: 100.5)

    assert [Acceptance(at, 1).followed_by(2, None) for at in (50, 200)] == [Acceptance(100, 2), Acceptance(201, 2)]


def test_advice_names_time_cause_and_commands():
    assert Hold(1_800_000_000, HoldReason.LOSS).advice() == (
        "Counting is on hold since 2027-01-15 08:00:00 UTC, because increments may have been lost. Raise the counters "
        "to the highest numbers that you have stored (docs/recovery.md#raise-the-counters). Then run `ha-counter "
        "resume`."
    )
