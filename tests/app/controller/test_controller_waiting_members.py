import threading

from controller import waiting_members as module
from controller.waiting_members import WaitingMembers
from member.messages import Report, Start, Wait
from tests.waiting import wait_until

REPORT = Report(1, "pod-1")


def ask_in_thread(waiting_members, report=REPORT):
    """Wait for an order in a thread. Returns the thread, and a list to which the thread appends the order."""
    answers = []
    thread = threading.Thread(target=lambda: answers.append(waiting_members.wait_for_order(report)))
    thread.start()
    wait_until(lambda: waiting_members.reports().get(report.member) == report)
    return thread, answers


def answer_of(pending):
    thread, answers = pending
    thread.join(60)
    return answers[0]


def test_member_gets_order_or_reason_to_wait():
    waiting_members = WaitingMembers()
    first, second = ask_in_thread(waiting_members), ask_in_thread(waiting_members, Report(2, "pod-2"))
    waiting_members.answer(waiting_members.reports(), {1: Start()}, "not yet")
    assert (answer_of(first), answer_of(second)) == (Start(), Wait("not yet"))
    assert waiting_members.reports() == {}


def test_report_ends_the_idle_wait():
    waiting_members = WaitingMembers()
    idle_thread = threading.Thread(target=waiting_members.wait_for_report, args=(1000.0,))
    idle_thread.start()
    ask_in_thread(waiting_members)
    idle_thread.join(60)
    assert not idle_thread.is_alive()
    waiting_members.answer(waiting_members.reports(), {}, "")


def test_order_for_outdated_report_is_dropped():
    waiting_members = WaitingMembers()
    first = ask_in_thread(waiting_members)
    decided_on = waiting_members.reports()
    second = ask_in_thread(waiting_members, Report(1, "pod-2"))
    assert answer_of(first) is None, "the member has asked again"
    waiting_members.answer(decided_on, {1: Start()}, "")
    assert waiting_members.reports() == {1: Report(1, "pod-2")}
    waiting_members.answer(waiting_members.reports(), {}, "wait")
    assert answer_of(second) == Wait("wait")


def test_member_without_order_returns_after_timeout(monkeypatch):
    monkeypatch.setattr(module, "_MAX_WAIT", 0.01)
    waiting_members = WaitingMembers()
    assert waiting_members.wait_for_order(REPORT) is None
    assert waiting_members.reports() == {}


def test_stopping_member_waits_for_permission(monkeypatch):
    waiting_members, answers = WaitingMembers(), []
    thread = threading.Thread(target=lambda: answers.append(waiting_members.wait_for_permission(1, "pod-1")))
    thread.start()
    wait_until(lambda: waiting_members.asking_to_stop() == {1: "pod-1"})
    waiting_members.allow_to_stop({1: "another pod", 2: "pod-2"})
    assert waiting_members.asking_to_stop() == {1: "pod-1"}
    waiting_members.allow_to_stop({1: "pod-1"})
    thread.join(60)
    assert answers == [True]
    monkeypatch.setattr(module, "_MAX_WAIT", 0.01)
    assert waiting_members.wait_for_permission(1, "pod-1") is False
