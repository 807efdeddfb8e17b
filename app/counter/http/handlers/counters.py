import json

import falcon

from counter.http import parameters
from counter.http.access import Clients, CounterSet
from counter.http.environ import Environ
from counter.http.responses import result
from counter.http.two_step_app import TwoStepResource, Work
from counter.protocol.queries import TotalsQuery, page_query, total_query
from counter.replica import Replica

# The number of counters on a page.
PAGE_SIZE = 1000

_QUERIES = "counter.queries"  # a key in the WSGI environment


class Counters(TwoStepResource):
    """Returns the names and totals of the counters that a client may read, a page at a time."""

    def __init__(self, replica: Replica, clients: Clients) -> None:
        self._replica = replica
        self._clients = clients

    def begin(self, environ: Environ) -> Work:
        queries = environ[_QUERIES] = _page_queries(environ, self._clients.identify(environ).readable)
        return self._replica.fetch_page(queries)

    def on_get(self, request: falcon.Request, response: falcon.Response, work: Work) -> None:
        totals_by_query = result(work)  # concurrent requests share one read, so pick out this request's part
        totals: dict[str, int | None] = {}
        for query in request.env[_QUERIES]:
            totals |= totals_by_query[query]
        page = [{"name": name, "value": totals[name]} for name in sorted(totals)[:PAGE_SIZE]]
        response.set_header("X-Count-Epoch", str(self._replica.count_epoch))
        response.data = json.dumps({"counters": page}).encode()

    on_head = on_get


def _page_queries(environ: Environ, readable: CounterSet) -> list[TotalsQuery]:
    """Return one query per pattern that the client may read. Their merged results start with the requested page.

    Reading all counters with one query and filtering them afterwards could make any page short or empty.
    """
    prefix, after = parameters.prefix_and_after(environ)
    names = [name for name in readable.names if name.startswith(prefix) and (name > after or not after)]
    # Two prefixes match a common name only if one extends the other. The longer prefix is then their intersection.
    prefixes = {
        max(own, prefix, key=len) for own in readable.prefixes if own.startswith(prefix) or prefix.startswith(own)
    }
    return [*map(total_query, names), *(page_query(each, after, PAGE_SIZE) for each in prefixes)]
