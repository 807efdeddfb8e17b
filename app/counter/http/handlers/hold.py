import logging
from collections.abc import Callable
from dataclasses import asdict

import falcon

from counter.http.responses import result
from counter.protocol import holding
from counter.protocol.cluster import ReceiptLostError
from counter.protocol.epoch_state import EpochState
from counter.protocol.queries import total_query
from counter.replica import Replica
from etcd.errors import EtcdError

_log = logging.getLogger(__name__)


def _refuse_web_pages(request: falcon.Request, *_: object) -> None:
    # With DNS rebinding, a web page could send requests to an operator's forwarded port.
    if request.get_header("Origin"):
        raise falcon.HTTPForbidden(description="A web page can't hold or resume counting. Use `ha-counter`.")


@falcon.before(_refuse_web_pages)
class HoldSwitch:
    """Returns the hold with GET, begins it with PUT, and ends it with DELETE. It is not for the client port.

    DELETE needs the parameter `count_epoch`, so that an operator never accepts a loss that they have not seen.
    """

    def __init__(self, replica: Replica) -> None:
        self._replica = replica

    def on_get(self, _request: falcon.Request, response: falcon.Response) -> None:
        count_epoch, hold = self._current_state().epoch.count_epoch, self._replica.hold
        response.media = {"hold": hold and asdict(hold), "count_epoch": count_epoch}

    def on_put(self, _request: falcon.Request, _response: falcon.Response) -> None:
        _apply(holding.hold, self._current_state())
        _log.warning("an operator has put counting on hold")

    def on_delete(self, request: falcon.Request, _response: falcon.Response) -> None:
        state, shown = self._current_state(), request.get_param_as_int("count_epoch", required=True)
        if shown != state.epoch.count_epoch:
            raise falcon.HTTPConflict(
                description=f"the count epoch is not {shown} any more, so more increments may have been lost"
            )
        _apply(holding.resume, state)
        _log.warning("an operator has resumed counting in count epoch %d", shown)

    def _current_state(self) -> EpochState:
        """Return the replica's state, after a read has shown that it has a receipt, and so knows the hold."""
        result(self._replica.fetch(total_query("")))
        return self._replica.epoch_state


def _apply(change: Callable[[EpochState], None], state: EpochState) -> None:
    try:
        change(state)
    except (EtcdError, ReceiptLostError) as error:
        reason = str(error) or "its data are being restored"
        raise falcon.HTTPServiceUnavailable(description=f"etcd did not confirm the change: {reason}") from None
