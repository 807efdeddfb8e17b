"""The HTTP server that all lessons share. It listens only on localhost."""

import signal
import sys
from collections.abc import Callable

import falcon
import waitress

from lessons.storage import transactions
from tools.ports import LOCALHOST

# Each request that waits for etcd needs its own thread, and docs/from-a-simple-counter.md sends fifty at once.
THREADS = 50


class Increment:
    """The resource for `GET /increment`."""

    def __init__(self, increment: Callable[[falcon.Request], int]) -> None:
        self._increment = increment

    def on_get(self, request: falcon.Request, response: falcon.Response) -> None:
        response.text = f"{self._increment(request)}\n"


class Transactions:
    """The resource for `GET /transactions`, which reports how many transactions succeeded."""

    def on_get(self, _request: falcon.Request, response: falcon.Response) -> None:
        response.text = f"{sum(transactions)} of {len(transactions)} transactions were applied\n"


def serve(increment: Callable[[falcon.Request], int]) -> None:
    """Respond to each request with the result of `increment`. The port is the first command-line argument."""
    port = int(sys.argv[1])
    app = falcon.App()
    app.add_route("/increment", Increment(increment))
    app.add_route("/transactions", Transactions())
    server = waitress.create_server(app, host=LOCALHOST, port=port, threads=THREADS)
    print(f"counting at {LOCALHOST}:{port}", flush=True)
    server.run()


def interrupt(request: falcon.Request) -> None:
    """Send this process a signal if the request asks for it, as with `/increment?signal=STOP`.

    A real pause or crash can happen at any moment, but a reader could not run `kill` at the exact moment that a lesson
    needs.
    """
    if name := request.get_param("signal"):
        print(f"{name} at {LOCALHOST}:{request.port}", flush=True)
        # Unlike os.kill, raise_signal delivers the signal to the calling thread before that thread can continue.
        signal.raise_signal(signal.Signals[f"SIG{name}"])
