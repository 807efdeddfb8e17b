from collections.abc import Callable, Mapping
from concurrent.futures import Future
from functools import lru_cache

import falcon

from counter.http.environ import Environ
from counter.http.responses import json_body, result
from counter.http.two_step_app import TwoStepResource, Work


class Healthz(TwoStepResource):
    """The health check. It fails if etcd has no reachable quorum, or if the replica is stopping. It needs no token.

    It succeeds on hold, so that clients still reach the replica, and learn why nothing is counted. The body then has
    the field `hold`, from which `pulumi up` and the status page take their warnings.
    """

    def __init__(
        self,
        count_members: Callable[[], Work],
        node_and_pod: Mapping[str, str],
        is_stopping: Callable[[], bool],
        advice_on_hold: Callable[[], str],
    ) -> None:
        self._count_members = count_members
        self._is_stopping = is_stopping
        self._advice_on_hold = advice_on_hold
        # Cache the body, because the member count seldom changes, and encoding takes a tenth of the response time.
        # The cache is bounded, because each hold has another advice.
        self._body_for = lru_cache(maxsize=1)(
            lambda members, **more: json_body(f"etcd members = {members}", **node_and_pod, **more)
        )

    def begin(self, _environ: Environ) -> Work:
        return self._count_members()

    def on_get(self, _request: falcon.Request, response: falcon.Response, work: Future[int]) -> None:
        response.data = self.response_body(work)

    on_head = on_get

    def on_options(self, _request: falcon.Request, response: falcon.Response, work: Future[int]) -> None:
        """Return the same status code as GET, because HAProxy's health checks send OPTIONS by default."""
        response.set_header("Allow", "GET, HEAD")
        self.response_body(work)

    def response_body(self, member_count: Future[int]) -> bytes:
        count: int = result(member_count)
        if self._is_stopping():
            raise falcon.HTTPServiceUnavailable(description="This replica is about to stop.")
        return self._body_for(count, hold=advice) if (advice := self._advice_on_hold()) else self._body_for(count)
