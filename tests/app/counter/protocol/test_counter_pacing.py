import threading

import pytest

from counter.protocol import pacing
from counter.protocol.inbox import Inbox, PendingIncrement
from counter.protocol.pacing import Pacer

FOREVER = 600


@pytest.fixture
def inbox(monkeypatch):
    monkeypatch.setattr(pacing, "_MAX_GATHER_SECONDS", FOREVER)
    return Inbox()


def test_batch_waits_for_clients_of_last_commit(inbox):
    pacer = Pacer(inbox)
    inbox.add(PendingIncrement())  # a new client
    pacer.count_clients(committed=2)
    for seconds in (0.01, 0.02):
        threading.Timer(seconds, inbox.add, [PendingIncrement()]).start()

    pacer.wait_for_batch(FOREVER, commit_duration=FOREVER)

    assert len(inbox) == 3


def test_clients_that_stay_away_are_forgotten(inbox):
    pacer = Pacer(inbox)
    pacer.count_clients(committed=3)
    inbox.add(PendingIncrement())
    pacer.wait_for_batch(FOREVER, commit_duration=0.005)
    inbox.take_increments()
    pacer.wait_for_batch(0.01, commit_duration=FOREVER)
    threading.Timer(0.01, inbox.add, [PendingIncrement()]).start()

    pacer.wait_for_batch(FOREVER, commit_duration=FOREVER)

    assert len(inbox) == 1
