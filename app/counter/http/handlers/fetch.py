from collections.abc import Mapping

import falcon

from counter.http import parameters
from counter.http.access import Clients
from counter.http.environ import Environ
from counter.http.responses import json_body, respond_with_value, result
from counter.http.two_step_app import TwoStepResource, Work
from counter.protocol.queries import total_query
from counter.replica import Replica

_QUERY = "counter.query"  # a key in the WSGI environment


class Fetch(TwoStepResource):
    """Returns a counter's total without incrementing it."""

    def __init__(self, replica: Replica, clients: Clients, node_and_pod: Mapping[str, str]) -> None:
        self._replica = replica
        self._clients = clients
        self._node_and_pod = node_and_pod

    def begin(self, environ: Environ, name: str = "") -> Work:
        client = self._clients.identify(environ)
        parameters.check_name(environ, name)
        client.require_read(name)
        query = environ[_QUERY] = total_query(name)
        return self._replica.fetch(query)

    def on_get(self, request: falcon.Request, response: falcon.Response, work: Work, name: str = "") -> None:
        totals_by_query = result(work)  # concurrent requests share one read, so pick out this request's part
        total: int | None = totals_by_query[request.env[_QUERY]].get(name, 0)
        if total is None:
            raise falcon.HTTPServiceUnavailable(description=self._replica.repair_hint(name))
        body = json_body(f"count value = {total}", **self._node_and_pod, value=total)
        respond_with_value(request, response, total, body, self._replica.count_epoch)

    on_head = on_get
