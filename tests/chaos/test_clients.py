"""The chaos clients, tested against a fake counter that fails a third of the requests as the real one might."""

import json
import threading
from collections import Counter as Counted
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from chaos.clients import incrementing
from chaos.history import answered, examine
from chaos.system import System
from local.layout import Layout
from ops.target import local_target
from tools.waiting import wait_for


class Counter(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True  # otherwise the body is delayed until the headers are acknowledged

    lock = threading.Lock()
    count = requests = 0
    results: dict[str, int] = {}  # noqa: RUF012 - shared by all requests on purpose

    def do_GET(self):
        with self.lock:
            Counter.requests += 1
            outcome = self.requests % 9
            if outcome == 0:
                return self.answer(503, {"outcome": "not_counted"})
            key = self.headers["Idempotency-Key"]
            value = self.results.get(key)
            if value is None:
                Counter.count += 1
                value = self.count
                if key:
                    self.results[key] = value
        if outcome == 3:
            self.close_connection = True
            return None
        return self.answer(503, {"outcome": "unknown"}) if outcome == 6 else self.answer(200, {"value": value})

    def answer(self, status, content):
        body = json.dumps(content).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("X-Count-Epoch", "3")
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@pytest.fixture
def system(monkeypatch):
    with ThreadingHTTPServer(("127.0.0.1", 0), Counter) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True).start()
        monkeypatch.setattr(System, "addresses", ["127.0.0.1", "127.0.0.1"])
        yield System(local_target("dev", Layout("none", 0)), server.server_port)
        server.shutdown()


def test_answers_show_what_may_be_counted(system):
    with incrementing(system, 6, keyed=3) as answers:
        wait_for("some values", lambda: len(answered(answers)) > 200)

    assert len(answers) == Counter.requests
    assert {answer.count_epoch for answer in answered(answers)} == {3}
    assert examine(answers, 0, Counter.count).problems == []
    repeated = [one for one, times in Counted(answer.increment for answer in answered(answers)).items() if times == 2]
    assert repeated, "a key that has a value is sent once more, and must get the same value"
    assert examine(answers, 0, Counter.count - len(answers)).problems != []
