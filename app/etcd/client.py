"""A client for the whole etcd cluster. It calls one member, and fails over to the next member when a call fails.

Any member accepts a transaction, but followers have to forward it to the leader. To avoid that hop, `status`, which
programs call every few seconds, reconnects the client to the leader.

The protobuf messages and gRPC stubs come from the aetcd package. aetcd's own client is not used, because it requires
asyncio and supports only one endpoint.
"""

import logging
import random
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

import grpc
from prometheus_client import CollectorRegistry, Counter

from etcd.endpoints import Endpoint
from etcd.errors import EtcdError, EtcdUnavailableError
from etcd.member import MemberClient
from etcd.status import Status

_log = logging.getLogger(__name__)

# Call timeout, in seconds. A call normally takes milliseconds, or tenths of a second on a busy machine. If it takes
# longer, the member hangs or has no leader, and the next call goes to another member. Requests that were forwarded to a
# lost leader are lost too. An election takes 1 to 2 s, so after two timeouts there is nearly always a new leader.
CALL_TIMEOUT = 0.8


class EtcdClient(MemberClient):
    """A client whose default timeout is CALL_TIMEOUT. It never retries a request that may have been applied."""

    def __init__(
        self, endpoints: Sequence[Endpoint], program: str = "", registry: CollectorRegistry | None = None
    ) -> None:
        """Register the client's metrics in `registry`, with `program` as the prefix of their names."""
        # Each client starts with a random member, to spread the load across the members.
        super().__init__(*random.sample(endpoints, k=len(endpoints)), timeout=CALL_TIMEOUT)
        self._last_answering_index: int | None = None
        self._is_unavailable = False
        self._failures = Counter(
            f"{program}_etcd_failures", "Calls that etcd rejected or did not answer.", ["reason"], registry=registry
        )
        self._failures.labels("certificate")  # initialize to 0, so that alerts also see the first failure
        self._failovers = Counter(f"{program}_etcd_failovers", "Failovers to another etcd member.", registry=registry)

    def status(self) -> Status:
        """Return one member's status. Later calls go to the leader, if it can be reached."""
        status = super().status()
        if not status.is_leader:
            for index, endpoint in enumerate(self._endpoints):
                with suppress(EtcdError), MemberClient(endpoint, timeout=CALL_TIMEOUT) as member:
                    if member.status().is_leader:
                        self._connect(index)
                        break
        return status

    def _call(self, method: Any, request: Any, timeout: float | None = None) -> Any:  # noqa: ANN401  # untyped stubs
        endpoint_index = self._endpoint_index
        try:
            response = super()._call(method, request, timeout)
        except EtcdError as error:
            self._failures.labels(_failure_reason(error)).inc()
            if isinstance(error, EtcdUnavailableError) and not self._is_unavailable:
                self._is_unavailable = True
                # This is normal in a new pod, until etcd has started and the NetworkPolicies include the pod.
                _log.warning("etcd does not answer: %s", error)
            raise
        if self._is_unavailable:
            self._is_unavailable = False
            _log.info("etcd answers again")
        if endpoint_index != self._last_answering_index:
            if self._last_answering_index is not None:
                self._failovers.inc()
            self._last_answering_index = endpoint_index
        return response


def _failure_reason(error: Exception) -> str:
    """Return the `reason` label for an error: "certificate", "closed", or gRPC's status in lower case."""
    if "CERTIFICATE_VERIFY_FAILED" in str(error):
        return "certificate"
    return error.__cause__.code().name.lower() if isinstance(error.__cause__, grpc.RpcError) else "closed"
