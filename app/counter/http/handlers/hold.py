import logging
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict

import falcon

from counter.http.responses import result
from counter.protocol import holding
from counter.protocol.cluster import ReceiptLostError
from counter.protocol.epoch_state import EpochState
from counter.protocol.queries import total_query
from counter.replica import Replica
from etcd.acceptance import StoredAcceptance
from etcd.errors import EtcdError
from service.holds import HoldReason

_log = logging.getLogger(__name__)


def _refuse_web_pages(request: falcon.Request, *_: object) -> None:
    # With DNS rebinding, a web page could send requests to an operator's forwarded port.
    if request.get_header("Origin"):
        raise falcon.HTTPForbidden(description="A web page can't hold or resume counting. Use `ha-counter`.")


@falcon.before(_refuse_web_pages)
class HoldSwitch:
    """Returns the hold with GET, begins it with PUT, and ends it with DELETE. It is not for the client port.

    Each response names the current decision, by `count_epoch` and `revision`. A change passes these two as parameters,
    and is refused if they are out of date. So an operator never ends a hold that they have not seen, and a request that
    arrives late undoes nothing.

    The parameter `reason` is the one to add, by default `manual`, or the one to remove, by default all.
    """

    def __init__(self, replica: Replica) -> None:
        self._replica = replica

    def on_get(self, _request: falcon.Request, response: falcon.Response) -> None:
        with self._current_state() as state:
            response.media = self._describe(state, holding.read(state))

    def on_put(self, request: falcon.Request, response: falcon.Response) -> None:
        reason = _reason_in(request) or HoldReason.MANUAL
        with self._current_state() as state:
            stored = _named_decision(request, state)
            response.media = self._describe(state, holding.hold(state, stored, reason))
        _log.warning("an operator has put counting on hold, with the reason `%s`", reason)

    def on_delete(self, request: falcon.Request, response: falcon.Response) -> None:
        reason = _reason_in(request)
        with self._current_state() as state:
            stored = _named_decision(request, state)
            if reason:
                response.media = self._describe(state, holding.remove_reason(state, stored, reason))
                _log.warning("an operator has ended the hold with the reason `%s`", reason)
            else:
                response.media = self._describe(state, holding.resume(state, stored))
                _log.warning("an operator has resumed counting in count epoch %d", state.epoch.count_epoch)

    def _describe(self, state: EpochState, stored: StoredAcceptance) -> dict[str, object]:
        count_epoch = state.epoch.count_epoch
        hold = stored.value.hold_in(count_epoch, holds_after_loss=self._replica.holds_after_loss)
        return {"hold": hold and asdict(hold), "count_epoch": count_epoch, "revision": stored.revision}

    @contextmanager
    def _current_state(self) -> Iterator[EpochState]:
        """Yield the replica's state, after a read has shown that it is in the current epoch. etcd's errors give 503."""
        result(self._replica.fetch(total_query("")))
        try:
            yield self._replica.epoch_state
        except (EtcdError, ReceiptLostError) as error:
            reason = str(error) or "its data are being restored"
            raise falcon.HTTPServiceUnavailable(description=f"etcd did not confirm the request: {reason}") from None


def _reason_in(request: falcon.Request) -> HoldReason | None:
    reason = request.get_param("reason")
    allowed = (HoldReason.MANUAL, HoldReason.RESTORE, HoldReason.TAKEOVER, HoldReason.OVERLAP)
    if reason is not None and reason not in allowed:
        raise falcon.HTTPBadRequest(description=f"reason must be one of {', '.join(allowed)}")
    return HoldReason(reason) if reason else None


def _named_decision(request: falcon.Request, state: EpochState) -> StoredAcceptance:
    """Return the current decision. Raises HTTPError unless the request names it."""
    count_epoch, revision = request.get_param_as_int("count_epoch"), request.get_param_as_int("revision")
    if count_epoch is None or revision is None:
        raise falcon.HTTPBadRequest(
            description="the request lacks count_epoch or revision. Upgrade the command `ha-counter`"
        )
    if count_epoch != state.epoch.count_epoch:
        raise falcon.HTTPConflict(
            description=f"the count epoch is not {count_epoch} any more, so more increments may have been lost"
        )
    stored = holding.read(state)
    if revision != stored.revision:
        raise falcon.HTTPConflict(description="the request was refused, because the hold has changed since it was read")
    return stored
