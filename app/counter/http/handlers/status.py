from collections.abc import Callable

import falcon

from counter.http.access import Clients
from counter.http.environ import PENDING, Environ, Work
from counter.http.responses import result


class Status:
    """Returns the state of the whole system, as far as this replica knows it."""

    def __init__(self, clients: Clients, read_status: Callable[[], Work]) -> None:
        self._clients = clients
        self._read_status = read_status

    def begin_get(self, environ: Environ) -> Work:
        self._clients.identify(environ).require_read_all()
        return self._read_status()

    def on_get(self, request: falcon.Request, response: falcon.Response) -> None:
        response.data = result(request.env[PENDING])

    begin_head, on_head = begin_get, on_get
