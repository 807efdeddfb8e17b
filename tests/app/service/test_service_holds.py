import pytest

from service.holds import Acceptance, Hold, HoldReason, parse_acceptance


def summary(hold):
    return hold and " ".join([str(hold.since), *hold.reasons])


@pytest.mark.parametrize(
    ("value", "by_default", "with_never"),
    [
        (b"50 70", None, None),
        (b" 50 70\n", None, None),
        (b"50 60", "70 loss", None),
        (b"0 0 empty", "70 empty", None),
        (b"80 70 manual", "80 manual", "80 manual"),
        (b"65 60 manual", "70 loss manual", "65 manual"),
        (b"80 70 bucket", "80 bucket", None),
        (b"80 70 bucket manual", "80 bucket manual", "80 manual"),
        (b"80 70 restore", "80 restore", "80 restore"),
        (b"65 60 restore", "70 loss", "65 restore"),
        (b"80 70 takeover", "70 takeover", None),
        (b"80 70 manual overlap", "70 overlap manual", "80 manual"),
        (b"65 60 bucket", "70 loss", None),
        (b"65 60 takeover", "70 loss overlap", None),
        (b"65 60 bucket overlap", "70 loss overlap", None),
        (b"80 70 of a later release", "80 manual", "80 manual"),
        (b"70", "70 loss", None),
        (b"\xff 70", "70 loss", None),
        (b"1800000000000000 70 manual", "70 loss", None),
    ],
)
def test_value_decides_the_hold(value, by_default, with_never):
    acceptance = parse_acceptance(value)

    assert summary(acceptance.hold_in(70)) == by_default
    assert summary(acceptance.hold_in(70, holds_after_loss=False)) == with_never


@pytest.mark.parametrize("value", [b"50 70", b"80 70 manual", b"0 0 empty", b"80 70 bucket manual"])
def test_parsed_value_is_encoded_unchanged(value):
    assert parse_acceptance(value).encode() == value


def test_next_decision_is_later_despite_slow_clock(monkeypatch):
    monkeypatch.setattr("time.time", lambda: 100.5)

    assert [Acceptance(at, 1).followed_by(2) for at in (50, 200)] == [Acceptance(100, 2), Acceptance(201, 2)]


def test_advice_names_time_cause_and_commands():
    assert Hold(1_800_000_000, HoldReason.LOSS).advice() == (
        "Counting is on hold since 2027-01-15 08:00:00 UTC, because increments may have been lost. Raise the counters "
        "to the highest numbers that you have stored (docs/recovery.md#raise-the-counters). Then run `ha-counter "
        "resume`."
    )
