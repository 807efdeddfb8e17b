import logging

import falcon

from counter.protocol.inbox import IncrementFailure
from counter.replica import Replica
from etcd import keys

_log = logging.getLogger(__name__)

# With a client's name, the command may use the reserve. Otherwise, a slow client could create a missing counter at 1
# while an operator can't raise it.
_CLIENT = "ha-counter raise"


class RaiseTotals:
    """Raises counters to at least the numbers in a body such as `{"orders": 449}`. It is not for the client port.

    The response lists the counters that were `raised`, and the reasons for `failures`. The others were high enough.
    """

    def __init__(self, replica: Replica) -> None:
        self._replica = replica

    def on_put(self, request: falcon.Request, response: falcon.Response) -> None:
        # Another site's page can't send PUT to a forwarded port, unless its own host name resolves to 127.0.0.1.
        if request.get_header("Origin"):
            raise falcon.HTTPForbidden(description="A web page can't raise counters. Use `ha-counter raise`.")
        # Each increment either leads to exactly its number, or exceeds its limit. So it needs no idempotency key.
        increments = [
            self._replica.increment(name, limit=number, above=number - 1, client=_CLIENT, is_raise=True)
            for name, number in _numbers_in(request.get_media()).items()
        ]
        raised, failures, is_unconfirmed = [], {}, False
        for increment in increments:
            match increment.result():
                case int(total):
                    _log.warning("raised the counter %r to %d", increment.name, total)
                    raised.append(increment.name)
                case IncrementFailure.INVALID_TOTAL:
                    failures[increment.name] = self._replica.repair_hint(increment.name)
                case IncrementFailure.NO_ROOM:
                    failures[increment.name] = "there is no capacity for new counters. See docs/alerts.md#roomfillsup"
                case IncrementFailure():
                    _log.warning("may have raised the counter %r to %d", increment.name, increment.limit)
                    is_unconfirmed = True
        if is_unconfirmed:
            raise falcon.HTTPServiceUnavailable(description="etcd did not confirm the change. See `ha-counter status`")
        response.media = {"raised": raised, "failures": failures}


def _numbers_in(body: object) -> dict[str, int]:
    if not isinstance(body, dict) or not all(
        (not name or keys.NAME_PATTERN.fullmatch(name)) and type(number) is int and 0 <= number <= keys.MAX_ABOVE
        for name, number in body.items()
    ):
        raise falcon.HTTPBadRequest(
            description=f"The body must map counters' names to whole numbers from 0 to {keys.MAX_ABOVE}."
        )
    return body
