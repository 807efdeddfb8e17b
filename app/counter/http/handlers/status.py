from collections.abc import Callable

import falcon

from counter.http.access import Clients
from counter.http.environ import Environ
from counter.http.responses import result
from counter.http.two_step_app import TwoStepResource, Work


class Status(TwoStepResource):
    """Returns the state of the whole system, as far as this replica knows it."""

    def __init__(self, clients: Clients, read_status: Callable[[], Work]) -> None:
        self._clients = clients
        self._read_status = read_status

    def begin(self, environ: Environ) -> Work:
        self._clients.identify(environ).require_read_all()
        return self._read_status()

    def on_get(self, _request: falcon.Request, response: falcon.Response, work: Work) -> None:
        response.data = result(work)

    on_head = on_get
