"""The experiment: clients increment while a fault is injected, and then their answers are checked."""

import json
import time
from collections import Counter
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path

from chaos.clients import incrementing
from chaos.faults import Fault
from chaos.history import Answer, Verdict, answered, examine, examine_with_hold, longest_gap
from chaos.system import POD_COUNTS, System
from tools.waiting import wait_for

# How many clients there are, and how many of them use Idempotency-Keys by default.
CLIENTS, KEYED_CLIENTS = 50, 5

# Unless clients pause, the experiment continues until at least this many increments have succeeded.
MIN_INCREMENTS = 6_000

# At least this many increments must succeed before the fault, and again after it. With fewer, the fault might go
# unnoticed.
INCREMENTS_AROUND_FAULT = 300

# A named counter that a few additional clients increment by three at a time. One of these clients uses
# Idempotency-Keys.
ORDERS = "orders"
ORDERS_BY = 3

# Other clients compete for a limited number of tickets. Each increment has an Idempotency-Key.
TICKETS = "tickets"
TICKETS_FOR_SALE = 1000

# Three more clients store invoice numbers, and send the highest one as `above`. They must never get a duplicate number.
INVOICES = "invoices"


@dataclass(frozen=True)
class Measurement:
    """A number that clients measured during a fault, and its goal.

    The goal is the largest allowed value, or None if there is no limit.
    """

    value: float
    goal: float | None

    @property
    def is_goal_missed(self) -> bool:
        return self.goal is not None and self.value > self.goal

    def __str__(self) -> str:
        value = f"{self.value:,.1f}".removesuffix(".0")
        return value if self.goal is None else f"{value} ({self.goal:g})"


@dataclass(frozen=True)
class _EndedHold:
    """The totals by counter that a loss had left, and the time at which the experiment began to resume counting."""

    totals: Mapping[str, int]
    resumed_at: float


@dataclass(frozen=True)
class Episode:
    """The outcome of one fault."""

    fault: Fault
    started_at: float  # by time.monotonic()
    recovered_at: float  # when the system was healthy again, and not on hold
    answers: list[Answer]  # from before the fault until after it
    problems: list[str]  # errors found in the count or in etcd's data; empty if the count is exact
    measurements: list[Measurement]

    @property
    def seconds(self) -> float:
        return self.recovered_at - self.started_at


def run_episode(system: System, fault: Fault, keyed: int = KEYED_CLIENTS) -> Episode:
    """Inject a fault while clients increment, and check the values that they received.

    If counting is on hold afterwards, raise the counters and resume, while the clients keep sending increments.
    `keyed`: how many clients use Idempotency-Keys. Raises CommandError if the system does not become healthy again.
    """
    system.wait_until_settled()
    before = _totals(system)
    kills_before = _out_of_memory_kills()
    limit = before[TICKETS] + TICKETS_FOR_SALE
    with (
        incrementing(system, 5, keyed=5, path=f"/increment/{TICKETS}?limit={limit}") as tickets,
        incrementing(system, 3, keyed=1, path=f"/increment/{ORDERS}?by={ORDERS_BY}") as orders,
        incrementing(system, 3, path=f"/increment/{INVOICES}", above=before[INVOICES]) as invoices,
        incrementing(system, CLIENTS, keyed=keyed) as answers,
    ):
        wait_for("increments before the fault", lambda: len(answered(answers)) > INCREMENTS_AROUND_FAULT)
        started_at = time.monotonic()
        known_loss = fault.inject(system) or 0.0
        system.wait_until_healthy()
        # The invoices are not raised, because `above` must protect them by itself.
        hold = system.read_hold() and _end_hold(system, {"": answers, ORDERS: orders, TICKETS: tickets})
        recovered_at = time.monotonic()
        enough = max(0 if system.pause else MIN_INCREMENTS, len(answered(answers)) + INCREMENTS_AROUND_FAULT)
        wait_for("increments after the fault", lambda: len(answered(answers)) > enough)
        wait_for("an invoice after the fault", lambda: any(one.sent_at > recovered_at for one in answered(invoices)))
    after = _totals(system)

    def verdict_on(name: str, history: list[Answer]) -> Verdict:
        if hold:
            return examine_with_hold(history, before[name], after[name], hold.totals[name], hold.resumed_at)
        return examine(history, before[name], after[name])

    verdict = verdict_on("", answers)
    orders_with_amount = [replace(answer, by=ORDERS_BY) for answer in orders]
    problems = [
        *verdict.problems,
        *(f"{ORDERS}: {problem}" for problem in verdict_on(ORDERS, orders_with_amount).problems),
        *(f"{TICKETS}: {problem}" for problem in verdict_on(TICKETS, tickets).problems),
        *([f"{TICKETS}: {after[TICKETS]} are sold, but only {limit} were for sale"] if after[TICKETS] > limit else []),
        *_duplicate_invoices(invoices, before[INVOICES]),
        *_differences(system),
        *_unexpected_ending(fault, answers, was_on_hold=bool(hold)),
    ]
    lost_at = [answer.ended_at for answer in verdict.lost]
    measurements = [
        Measurement(recovered_at - started_at, fault.max_seconds),
        Measurement(longest_gap(answers), fault.max_gap),
        Measurement(len(answers) - len(answered(answers)), fault.max_errors),
        Measurement(max(known_loss, max(lost_at, default=0) - min(lost_at, default=0)), fault.max_lost),
        Measurement(_out_of_memory_kills() - kills_before, 0),
    ]
    return Episode(fault, started_at, recovered_at, answers, problems, measurements)


def _totals(system: System) -> dict[str, int]:
    """Return the totals of the experiment's counters, by name."""
    named = {name: system.fetch_total(f"/fetch/{name}") for name in (ORDERS, TICKETS, INVOICES)}
    return {"": system.fetch_total(), **named}


def _end_hold(system: System, answers: Mapping[str, list[Answer]]) -> _EndedHold:
    """Raise each counter to the highest value in its answers, and resume counting. Raises CommandError."""
    totals = wait_for("the totals", lambda: _totals(system))
    system.raise_counters({name: max((one.value for one in answers[name]), default=0) for name in answers})
    hold = _EndedHold(totals, resumed_at=time.monotonic())
    system.resume()
    return hold


def _unexpected_ending(fault: Fault, answers: list[Answer], *, was_on_hold: bool) -> list[str]:
    """Return problems unless a fault that loses increments, and no other, has begun a count epoch and a hold."""
    has_new_epoch = len({answer.count_epoch for answer in answered(answers)}) > 1
    events = {"new count epoch": has_new_epoch, "hold": was_on_hold}
    if fault.max_lost:
        return [f"no {event} began" for event, has_begun in events.items() if not has_begun]
    return [f"a {event} began unexpectedly" for event, has_begun in events.items() if has_begun]


def _out_of_memory_kills() -> int:
    """Return how many processes the kernel has killed for lack of memory. A deleted pod's status would not show it."""
    statistics = dict(line.split() for line in Path("/proc/vmstat").read_text(encoding="utf-8").splitlines())
    return int(statistics["oom_kill"])


def _duplicate_invoices(invoices: list[Answer], before: int) -> list[str]:
    """Return a problem if an invoice number is a duplicate, even across count epochs.

    The numbers up to `before` count as already used.
    """
    uses = Counter(answer.value for answer in answered(invoices))
    repeated = sorted(value for value, times in uses.items() if times > 1 or value <= before)
    return [f"{INVOICES}: {len(repeated)} duplicate numbers, starting with {repeated[0]}"] if repeated else []


def _differences(system: System) -> list[str]:
    """Return a problem if the members' data differ. Raises CommandError if they can't be compared.

    The comparison uses each member's hash of all etcd keys and their revisions. The hashes are computed in parallel,
    because with millions of keys, the next compaction would begin before the last member's turn.
    """
    command = "etcdctl", "endpoint", "hashkv", "--write-out=json", f"--command-timeout={system.timeout:.0f}s"

    def hash_of(member: int) -> dict[str, int]:
        [endpoint] = json.loads(system.kubectl("exec", f"etcd-{member}", "--", *command))
        return dict(endpoint["HashKV"])

    def hashes() -> set[int]:
        with ThreadPoolExecutor() as threads:
            member_hashes = [*threads.map(hash_of, range(POD_COUNTS["etcd"]))]
        revisions = {(one.get("compact_revision"), one.get("hash_revision")) for one in member_hashes}
        return {one["hash"] for one in member_hashes} if len(revisions) == 1 else set()

    distinct_hashes = wait_for("members at the same revision", hashes, system.timeout)
    return [f"the members' data differ: they have the hashes {distinct_hashes}"] if len(distinct_hashes) > 1 else []
