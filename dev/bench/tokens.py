"""The cost of tokens: two counters run as with `make run`, and only one of them requires tokens."""

import json
import secrets

from bench.baselines import standalone_counter
from bench.load import run_load
from bench.ratio import Ratio, compare
from counter.http.access import token_hash
from tools.ports import LOCALHOST

CONNECTIONS = 50
ROUNDS = 7

_OPEN_PORT, _GUARDED_PORT = 19997, 19998


def measure_tokens(seconds: int) -> Ratio:
    """Return the rate with tokens as a multiple of the rate without."""
    token = secrets.token_hex(32)
    clients = {"shop": {"tokens": [token_hash(token)], "count": ["orders", "tickets-*"], "read": []}}

    def measure(has_tokens: bool, _round: int) -> float:
        url = f"http://{LOCALHOST}:{_GUARDED_PORT if has_tokens else _OPEN_PORT}/increment/tickets-a"
        return run_load(url, CONNECTIONS, seconds, token=token if has_tokens else "").rate

    with standalone_counter(_OPEN_PORT), standalone_counter(_GUARDED_PORT, json.dumps(clients)):
        return compare("tokens", ROUNDS, measure)
