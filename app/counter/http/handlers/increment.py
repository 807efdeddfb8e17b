import logging

import falcon

from counter.http import parameters
from counter.http.access import Clients
from counter.http.environ import CLIENT_NAME, LOG_FIELDS, Environ
from counter.http.mistaken_parameters import reject_misplaced_key, reject_mistaken_parameters
from counter.http.responses import UnknownOutcomeError, json_body, respond_with_value, result
from counter.http.two_step_app import TwoStepResource, Work
from counter.metrics import Metrics
from counter.protocol.commit import OverLimit
from counter.protocol.inbox import IncrementFailure, IncrementOutcome, PendingIncrement
from counter.replica import Replica
from service.holds import Hold

_log = logging.getLogger(__name__)

_BY = "counter.by"  # a key in the WSGI environment


class Increment(TwoStepResource):
    """Increments a counter, and returns the increment's value. two_step_app.py shows the whole path of a request."""

    def __init__(self, replica: Replica, clients: Clients, metrics: Metrics, *, requires_key: bool) -> None:
        self._replica = replica
        self._clients = clients
        self._metrics = metrics
        self._requires_key = requires_key

    def begin(self, environ: Environ, name: str = "") -> Work:
        client = self._clients.identify(environ)
        parameters.check_name(environ, name)
        client.require_count(name)
        parameters.reject_prefetch(environ)
        body = environ["wsgi.input"].read(-1)
        if body or environ["QUERY_STRING"]:  # most requests have neither
            reject_mistaken_parameters(environ, body)
            if parameters.key_header(environ) is None:
                reject_misplaced_key(environ, body)
        by = environ[_BY] = parameters.by(environ)
        limit, above = parameters.limit_and_above(environ)
        key = parameters.key(environ, is_required=self._requires_key)
        return self._replica.increment(name, by or 1, key, limit, above, client.name)

    def on_post(self, request: falcon.Request, response: falcon.Response, work: PendingIncrement, **_name: str) -> None:
        outcome: IncrementOutcome = result(work)
        self._record(request.env, work)
        if isinstance(outcome, IncrementFailure):
            raise _http_error(outcome, work.name, self._replica)
        if isinstance(outcome, OverLimit):
            raise OverLimitError(outcome.total, work)
        if isinstance(outcome, Hold):
            raise _on_hold_error(outcome, work)
        if work.is_replayed:
            response.set_header("Idempotent-Replayed", "true")
        if by := request.env[_BY]:
            body = json_body(f"count value = {outcome}", value=outcome, first=outcome - by + 1)
        else:  # the common case, for which `json.dumps` would take ten times as long
            body = b'{"content": "count value = %d", "message": "Status OK", "value": %d}' % (outcome, outcome)
        respond_with_value(request, response, outcome, body, self._replica.count_epoch)

    on_get = on_post

    def _record(self, environ: Environ, increment: PendingIncrement) -> None:
        """Record a settled increment in the metrics, and add its details to the request's debug log line."""
        client = environ[CLIENT_NAME]
        value = increment.outcome if isinstance(increment.outcome, int) else None
        self._metrics.increment_answered(increment.outcome, client)
        is_first_of_counter = increment.may_need_room and value == increment.above + increment.by
        if value and not increment.is_replayed and (increment.result_key or is_first_of_counter):
            self._metrics.room_taken(client)
        if _log.isEnabledFor(logging.DEBUG):
            environ[LOG_FIELDS] = {
                "counter": increment.name,
                "value": value,
                "by": increment.by,
                "above": increment.above or None,
                "key": parameters.key_header(environ),
                "replayed": increment.is_replayed,
            }


class OverLimitError(falcon.HTTPPreconditionFailed):
    """An increment was not counted because of its limit.

    The status is 412 because client libraries automatically retry some alternatives, such as 409.

    Attributes:
        extra_fields: Additional fields for the response body. The total is not called `value`, so that clients don't
            mistake it for the value of an increment.
    """

    def __init__(self, total: int, increment: PendingIncrement) -> None:
        by, limit, above = increment.by, increment.limit, increment.above
        step = f"{by} more than {above} (`above`)" if above > total else f"{by} more"
        super().__init__(description=f"not counted: the total is {total}, and {step} would exceed the limit {limit}.")
        self.extra_fields = {"total": total, "limit": limit}


def _on_hold_error(hold: Hold, increment: PendingIncrement) -> falcon.HTTPError:
    """Return the error for an increment on hold. With a key, an earlier attempt may have been counted."""
    message = f"{hold.describe()}. Please try again when an operator has resumed it"
    if increment.result_key is None:
        return falcon.HTTPServiceUnavailable(description=f"{message}.")
    return UnknownOutcomeError(falcon.HTTP_503, description=f"{message}, with the same Idempotency-Key.")


def _http_error(outcome: IncrementFailure, name: str, replica: Replica) -> falcon.HTTPError:
    """Return the error that a client gets if its increment has no value."""
    is_etcd_full = replica.is_etcd_full
    reason = "has no room in its database, and counts nothing until it has" if is_etcd_full else "does not answer"
    match outcome:
        case IncrementFailure.NOT_COUNTED:
            return falcon.HTTPServiceUnavailable(
                description=f"not counted: etcd, which keeps the count, {reason}. Please try again."
            )
        case IncrementFailure.INVALID_TOTAL:
            return falcon.HTTPServiceUnavailable(description=f"not counted: {replica.repair_hint(name)}")
        case IncrementFailure.VALUE_LOST:
            return UnknownOutcomeError(
                falcon.HTTP_409,
                description="The value of this increment is unknown, and also whether it was counted, because etcd "
                "lost its data in the meantime. With this key, it will not be counted again. To count, use another "
                "key.",
            )
        case IncrementFailure.COUNTER_DELETED:
            return falcon.HTTPConflict(
                description="not counted: this Idempotency-Key has a value that is above the counter's total, so the "
                "counter was deleted after the key was counted. To count, use another key."
            )
        case IncrementFailure.OTHER_BY:
            return falcon.HTTPUnprocessableEntity(
                description="Another increment of this counter has this Idempotency-Key, with another `by`."
            )
        case IncrementFailure.NO_ROOM:
            return falcon.HTTPTooManyRequests(
                description="There is no room for more keys or counters now, so this increment was not counted. "
                "Please retry it later, with the same key."
            )
    return UnknownOutcomeError(
        falcon.HTTP_503,
        description="unknown: retry with the same Idempotency-Key. etcd did not confirm this increment, so it may or "
        "may not have been counted. Without a key, a retry may count twice."
        + (f" It {reason}." if is_etcd_full else ""),
    )
