"""The history check, with exact and inexact histories. Unless a test says otherwise, the total goes from 10 to 13."""

import pytest

from chaos.history import Answer, examine, examine_with_hold, longest_gap


def answer(value=0, increment=None, sent=1.0, ended=2.0, epoch=1, may_count=True, by=1):
    """Return an answer. By default, its increment ID is derived from the other arguments."""
    return Answer(increment or f"{value} at {ended} by {by}", sent, ended, value, epoch if value else 0, may_count, by)


EXACT = [answer(11), answer(12), answer(13)]


@pytest.mark.parametrize(
    "answers",
    [
        EXACT,
        [answer(11), answer(13), answer()],  # an increment without a value was counted
        [*EXACT, answer()],  # an increment without a value was not counted
        [*EXACT, answer(may_count=False)],
        [answer(11, "a"), answer(12), answer(13), answer(11, "a", sent=3, ended=4)],  # a retry
        [answer(0, "a"), answer(12, sent=3, ended=4), answer(11, "a", sent=5, ended=6), answer(13, sent=5, ended=6)],
        [answer(12, sent=1, ended=3), answer(11, sent=2, ended=4), answer(13, sent=2, ended=4)],  # concurrent
    ],
)
def test_exact_history_has_no_problems(answers):
    assert examine(answers, 10, 13).problems == []


@pytest.mark.parametrize(
    ("answers", "problem"),
    [
        ([*EXACT, answer(13, "another")], "returned for several increments: 13"),
        ([*EXACT, answer(14)], "returned, but the total went from 10 to 13: 14"),
        ([answer(11), answer(12)], "1 counted without a request"),
        ([answer(11), answer(12), answer(may_count=False)], "1 counted without a request"),
        ([answer(11, "a"), answer(12), answer(13, "a", sent=3, ended=4)], "returned to a retry"),
        ([answer(12), answer(11, sent=3, ended=4), answer(13, sent=3, ended=4)], "older than a value"),
    ],
)
def test_inexact_history_names_problem(answers, problem):
    assert problem in " ".join(examine(answers, 10, 13).problems)


def test_increments_may_add_more_than_one():
    assert examine([answer(13, by=3), answer(14), answer(by=5)], 10, 19).problems == []
    assert examine([answer(13, by=3), answer(15, by=3), answer(19, by=3)], 10, 19).problems == [
        "returned for several increments: 13",
        "1 counted without a request",
    ]


def test_values_older_than_returned_ones_are_found():
    """Both reads and increments can return stale values."""
    reads = [answer(10, by=0), answer(13, sent=3, by=0)]
    assert examine([*EXACT, *reads], 10, 13).problems == []
    problem = "older than a value that was returned before the request"
    assert examine([*EXACT, answer(0, sent=3, by=0)], 10, 13).problems == [f"{problem}: 0"]
    assert examine([answer(12, by=0), answer(13, sent=3, by=3)], 10, 13).problems == [f"{problem}: 13"]


def test_new_count_epoch_may_reuse_lost_values():
    """The new count epoch starts from 11. The increment with key `a` survived, while `b` was lost and recounted."""
    before = [answer(11, "a"), answer(12, "b"), answer(13, ended=2.5)]
    after = [
        answer(12, sent=5, ended=6, epoch=2),
        answer(11, "a", sent=7, ended=8, epoch=2),
        answer(13, "b", sent=7, ended=8, epoch=2),
        answer(14, sent=9, ended=10, epoch=2),
    ]

    verdict = examine([*before, *after], 10, 14)

    assert verdict.problems == []
    assert [one.value for one in verdict.lost] == [12, 13]
    assert examine([*before, *after, answer(14, "c", sent=9, ended=10, epoch=2)], 10, 14).problems != []
    assert examine([*before, *after, answer(14, sent=11, ended=12, epoch=1)], 10, 14).problems != []  # old count epoch


# The total is restored to 11, and raised to 13. Counting resumes at the time 5.
BEFORE_RESUME = [answer(11, "a"), answer(12, "b"), answer(13), answer(sent=3, ended=4, may_count=False)]


def test_resumed_count_continues_above_lost_values():
    """The increment with key `a` survived, while `b` was lost and recounted."""
    retries = [answer(11, "a", sent=5, ended=6, epoch=2), answer(14, "b", sent=5, ended=6, epoch=2)]

    verdict = examine_with_hold([*BEFORE_RESUME, *retries], 10, 14, restored=11, resumed_at=5)

    assert verdict.problems == []
    assert [one.value for one in verdict.lost] == [12, 13]


@pytest.mark.parametrize(
    ("wrong", "problem"),
    [
        (answer(14, sent=3, ended=4, epoch=2), "nobody had accepted"),
        (answer(13, sent=5, ended=6, epoch=2), "the total went from 13 to 14: 13"),
        (answer(13, "b", sent=5, ended=6, epoch=2), "returned for several increments: 13"),
        (answer(sent=5, ended=6, may_count=False), "1 counted without a request"),
    ],
)
def test_inexact_history_with_hold_names_problem(wrong, problem):
    verdict = examine_with_hold([*BEFORE_RESUME, wrong], 10, 14, restored=11, resumed_at=5)

    assert problem in " ".join(verdict.problems)


def test_longest_gap_is_between_values():
    assert longest_gap([answer(11, ended=2), answer(ended=4), answer(12, ended=7), answer(13, ended=8)]) == 5
