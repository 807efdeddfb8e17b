"""Model tests: the controller under random sequences of events. `make model` runs many more sequences."""

import pytest

from tests.app.controller.explore import explore
from tests.app.controller.mutations import FOUND_AT_RANDOM, SCRIPTS, find_violation, rules_without
from tests.app.controller.scripts import old_copies_elect_a_leader, old_copy_after_corruption, run_script
from tests.app.controller.simulation import Rules, ViolationError


def test_no_schedule_violates_an_invariant():
    violation, event_counts = explore(f"1 {number}" for number in range(200))
    assert violation is None
    assert event_counts["recovered with no help"] > 100


@pytest.mark.parametrize("rule", FOUND_AT_RANDOM)
@pytest.mark.slow
def test_leaving_out_any_rule_breaks_an_invariant(rule):
    """This test takes minutes if a change to the simulation has made the seeds in KNOWN_SCHEDULES obsolete."""
    schedule, _ = find_violation(rule)
    assert schedule is not None


@pytest.mark.parametrize("rule", SCRIPTS)
def test_rare_event_sequence_needs_its_rule(rule):
    run_script(SCRIPTS[rule], Rules())
    with pytest.raises(ViolationError):
        run_script(SCRIPTS[rule], rules_without(rule))


def test_restored_volume_is_replaced_after_corrupt_member():
    run_script(old_copy_after_corruption, Rules())


def test_newest_copy_outlasts_a_leader_with_an_older_one():
    run_script(old_copies_elect_a_leader, Rules())
