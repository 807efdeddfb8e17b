"""Cleanup for servers that a program would keep until it exits."""

import threading
from unittest.mock import patch

import pytest
from waitress import wasyncore
from waitress.server import BaseWSGIServer

from tests.waiting import TIMEOUT


@pytest.fixture(autouse=True)
def close_servers():
    """Stop and close the waitress servers that a test has run in other threads."""
    run, threads = BaseWSGIServer.run, {}

    def record_and_run(server):
        threads[server] = threading.current_thread()
        run(server)

    with patch.object(BaseWSGIServer, "run", record_and_run):
        yield
    for server, thread in threads.items():
        server.task_dispatcher.shutdown()
        handlers = server._map.copy()
        server._map.clear()  # the loop ends when it has nothing to watch
        server.pull_trigger()
        thread.join(TIMEOUT)
        wasyncore.close_all(handlers)
