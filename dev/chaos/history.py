"""The history of client requests, and a check that the returned values are consistent."""

import itertools
from bisect import bisect_left
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

# The maximum number of values that a message lists.
_MAX_NAMED = 5


@dataclass(frozen=True, slots=True)
class Answer:
    """The outcome of one request."""

    increment: str  # the increment's ID, which is shared by all retries with the same Idempotency-Key
    sent_at: float  # when the request was sent, by time.monotonic()
    ended_at: float  # when the response arrived, or the client gave up
    value: int = 0  # the total after the increment, or 0 if the request returned no value
    count_epoch: int = 0  # the value's count epoch, or 0 if there is no value
    may_count: bool = True  # False if the increment was certainly not counted
    by: int = 1  # the amount to add to the total, or 0 to read it


@dataclass(frozen=True)
class Verdict:
    """The result of checking a history. `problems` is empty if the history is exact.

    `lost` has the answers whose values were lost when a new count epoch began.
    """

    problems: list[str]
    lost: list[Answer]


def answered(answers: Iterable[Answer]) -> list[Answer]:
    """Return the answers with a value."""
    return [answer for answer in answers if answer.value or not answer.by]


def longest_gap(answers: Iterable[Answer]) -> float:
    """Return the longest time in seconds from one value to the next."""
    moments = sorted(answer.ended_at for answer in answered(answers))
    return max((later - earlier for earlier, later in itertools.pairwise(moments)), default=0.0)


def examine(answers: Sequence[Answer], before: int, after: int) -> Verdict:
    """Check a history in which a total went from `before` to `after`.

    Each number between the two must belong to exactly one increment. Numbers that no client received must belong to
    increments that got no value.

    A new count epoch starts from an older total, so larger numbers are lost and may be returned again. An increment
    that was first sent in the old count epoch and retried in the new one may get either its old number or a new one. It
    is therefore treated like an increment without a value.
    """
    with_value = sorted(answered(answers), key=lambda answer: answer.count_epoch)
    first_sent: dict[str, float] = {}
    for answer in sorted(answers, key=lambda answer: answer.sent_at):
        first_sent.setdefault(answer.increment, answer.sent_at)
    unanswered = {answer.increment for answer in answers if answer.may_count} - {one.increment for one in with_value}
    owners: dict[int, Answer] = {}
    lost: list[Answer] = []
    duplicates = set[int]()
    for _, group in itertools.groupby(with_value, lambda answer: answer.count_epoch):
        of_epoch = list(group)
        if owners:
            epoch_start = min(answer.ended_at for answer in of_epoch)
            repeated = {one.increment for one in of_epoch if first_sent[one.increment] < min(epoch_start, one.sent_at)}
            unanswered |= repeated
            of_epoch = [answer for answer in of_epoch if answer.increment not in repeated]
            restored_total = min((answer.value - answer.by for answer in of_epoch), default=max(owners))
            lost += [owners.pop(number) for number in sorted(owners) if number > restored_total]
        for answer in of_epoch:
            numbers = range(answer.value - answer.by + 1, answer.value + 1)
            duplicates |= {one for one in numbers if owners.setdefault(one, answer).increment != answer.increment}
    outside = {number for number in owners if not before < number <= after}
    numbers_by_problem = {
        "returned for several increments": duplicates,
        f"returned, but the total went from {before} to {after}": outside,
        "older than a value that was returned before the request": _stale_values(with_value, first_sent),
        "returned to a retry whose first response had another value": _changed_retries(with_value),
    }
    problems = [
        f"{problem}: {_shortened(sorted(numbers))}" for problem, numbers in numbers_by_problem.items() if numbers
    ]
    unreturned = after - before - len(owners.keys() - outside)
    by = {answer.increment: answer.by for answer in answers}
    unrequested = unreturned - sum(by[one] for one in unanswered - {answer.increment for answer in owners.values()})
    return Verdict(problems + ([f"{unrequested} counted without a request"] if unrequested > 0 else []), lost)


def examine_with_hold(answers: Sequence[Answer], before: int, after: int, restored: int, resumed_at: float) -> Verdict:
    """Check a history with a loss, in which no number may be returned twice, not even in different count epochs.

    The loss has left the total at `restored`. On hold, the counter was raised to the highest value that a client had
    received. Counting was resumed no earlier than `resumed_at`.
    """
    earlier = [answer for answer in answers if answer.ended_at < resumed_at]
    later = [answer for answer in answers if answer.ended_at >= resumed_at]
    raised = max([restored, *(answer.value for answer in earlier)])
    count_epochs = {answer.count_epoch for answer in answered(earlier)}
    # A retry gets its old value if that has survived. It then belongs to the history before the loss.
    begun = {answer.increment for answer in earlier}
    replayed = {answer.increment for answer in answered(later) if answer.increment in begun and answer.value <= raised}
    old_count_epoch = min(count_epochs, default=0)
    replays = [replace(answer, count_epoch=old_count_epoch) for answer in later if answer.increment in replayed]
    problems = [
        *(["values were returned in a count epoch that nobody had accepted"] if len(count_epochs) > 1 else []),
        *examine([*earlier, *replays], before, raised).problems,
        *examine([answer for answer in later if answer.increment not in replayed], raised, after).problems,
    ]
    return Verdict(problems, [answer for answer in earlier if answer.value > restored])


def _stale_values(with_value: Sequence[Answer], first_sent: Mapping[str, float]) -> set[int]:
    """Return the stale values, which are older than a value that some client received before the request was sent."""
    in_order = sorted((answer.ended_at, answer.count_epoch, answer.value) for answer in with_value)
    moments = [at for at, _, _ in in_order]
    largest = [(0, 0), *itertools.accumulate(((epoch, value) for _, epoch, value in in_order), max)]
    return {
        answer.value
        for answer in with_value
        if (answer.count_epoch, answer.value - answer.by) < largest[bisect_left(moments, first_sent[answer.increment])]
    }


def _changed_retries(with_value: Sequence[Answer]) -> set[int]:
    """Return the values of retries that differ from their increment's first value in the same count epoch."""
    first: dict[tuple[int, str], int] = {}
    return {
        one.value for one in with_value if first.setdefault((one.count_epoch, one.increment), one.value) != one.value
    }


def _shortened(numbers: Sequence[object]) -> str:
    text = ", ".join(map(str, numbers[:_MAX_NAMED]))
    return f"{text} and {len(numbers) - _MAX_NAMED} more" if len(numbers) > _MAX_NAMED else text
