"""Access to etcd: each member's status, the cluster state that a quorum reports, and membership changes."""

import logging
import re
import time
from collections.abc import Collection, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple
from urllib.request import Request

from controller.decision import Add, Downgrade, MembershipChange, Promote, Remove
from controller.facts import PREVIOUS_ETCD, Facts, ListedMember, QuorumFacts
from etcd.endpoints import Endpoint
from etcd.errors import EtcdError, EtcdRefusedError, EtcdUnavailableError
from etcd.member import MemberClient
from etcd.status import Status
from member.addresses import CLIENT_PORT, MAX_MEMBERS, PEER_PORT, member_name, url_of
from service import versions, web
from service.certificate_expiry import is_expiry, own_deadlines
from service.tls import CertificateError, Identity

_log = logging.getLogger(__name__)

# Request timeout, in seconds. It is short because slow requests also delay the members that wait for an order.
_TIMEOUT = 1.0

# Error messages that mean that etcd has rejected a change, although their gRPC status suggests that etcd is
# unavailable. etcd returns the first message until its members have been connected for five seconds, and the second if
# too few members would remain.
_REFUSALS = ("unhealthy cluster", "not enough started members")

_PEER_URL = re.compile(rf"https?://etcd([0-9]+):{PEER_PORT}")


class MemberAnswers(NamedTuple):
    """The results of querying all members.

    Attributes:
        cluster_ids: The ID of each member's cluster.
        statuses: The status of each member that serves clients.
        quorum: The cluster state, or None if etcd has no reachable quorum.
        expired: The members that accept no new connection, because a certificate has expired.
    """

    cluster_ids: Mapping[int, int]
    statuses: Mapping[int, Status]
    quorum: QuorumFacts | None
    expired: frozenset[int] = frozenset()


class Members:
    """A client that queries all members in parallel. Not thread-safe."""

    def __init__(self, identity: Identity | None = None) -> None:
        """`identity` is the controller's TLS identity, or None if the members don't use TLS."""
        self.has_tls = identity is not None
        self._identity = identity
        self._clients: dict[int, MemberClient] = {}
        self._threads = ThreadPoolExecutor(2 * MAX_MEMBERS, "members")

    def observe(self, members: Collection[int]) -> MemberAnswers:
        # Query the peer port too, because a newly started etcd serves no clients until it has a quorum.
        by_peers = self._threads.map(self._cluster_id_of, members)
        by_clients = self._threads.map(self._status_of, members)
        statuses = {member: status for member, status in zip(members, by_clients, strict=True) if status is not None}
        answers = dict(zip(members, by_peers, strict=True))
        cluster_ids = {member: answer for member, answer in answers.items() if isinstance(answer, int)}
        errors = {member: answer for member, answer in answers.items() if isinstance(answer, Exception)}
        # If the controller's own certificate has expired, count every unreachable member as expired. Waiting launchers
        # then can't reach the controller, and they have no port on which the controller could query them.
        has_expired = bool(errors) and self._has_expired()
        expired = frozenset(member for member, error in errors.items() if has_expired or is_expiry(error))
        quorums = (self._quorum_facts(member, statuses) for member, status in statuses.items() if status.leader)
        return MemberAnswers(cluster_ids, statuses, next(filter(None, quorums), None), expired)

    def change_membership(self, change: MembershipChange, facts: Facts) -> bool:
        """Apply a membership change. Returns whether etcd's member list may now differ from the list in `facts`.

        If the lists already differ, the change is skipped. Otherwise, two controllers could make one change each, and
        the record would contain neither. That record could suggest that the quorum is lost while it still exists.
        """
        _log.info("requesting an etcd membership change: %s", change)
        leader = facts.leader
        if leader is None or facts.quorum is None:
            return True
        client = self.client_of(leader)
        expected_list = {listed.id: listed.is_voter for listed in facts.quorum.listed_members}
        try:
            if {listed.ID: not listed.isLearner for listed in client.members().members} != expected_list:
                return True
            match change:
                case Remove(member_id):
                    successors = [
                        listed.id
                        for listed in facts.quorum.listed_members
                        if listed.is_voter and listed.is_healthy and listed.id != member_id
                    ]
                    if member_id == facts.quorum.leader_id and successors:
                        # Transfer the leadership first, because an election would take more than a second.
                        client.move_leader(successors[0])
                    client.remove(member_id)
                case Add(member):
                    client.end_downgrade()
                    client.add_learner(url_of(member_name(member), PEER_PORT, tls=self.has_tls))
                case Promote(member_id):
                    client.promote(member_id)
                case Downgrade():
                    client.begin_downgrade(versions.format_version(PREVIOUS_ETCD))
        except EtcdRefusedError as error:
            _log.debug("etcd rejected %s: %s", change, error)
            return False
        except EtcdUnavailableError as error:
            _log.debug("etcd may not have applied %s: %s", change, error)
            return not any(refusal in str(error) for refusal in _REFUSALS)
        return True

    def client_of(self, member: int) -> MemberClient:
        if member not in self._clients:
            endpoint = Endpoint(member_name(member), CLIENT_PORT, self._identity)
            self._clients[member] = MemberClient(endpoint, timeout=_TIMEOUT)
        return self._clients[member]

    def _status_of(self, member: int) -> Status | None:
        try:
            return self.client_of(member).status()
        except EtcdError:
            return None

    def _has_expired(self) -> bool:
        try:
            return self._identity is not None and own_deadlines(self._identity).expires_at < time.time()
        except CertificateError as error:
            return is_expiry(error)

    def _cluster_id_of(self, member: int) -> int | Exception:
        """Return the cluster ID that a member reports on its peer port, or the exception if the request fails."""
        url = url_of(member_name(member), PEER_PORT, tls=self.has_tls)
        try:
            with web.send(Request(f"{url}/members"), _TIMEOUT, self._identity) as response:
                return int(response.headers["X-Etcd-Cluster-ID"], 16)
        except (web.WebError, ValueError, TypeError) as error:
            return error

    def _quorum_facts(self, member: int, statuses: Mapping[int, Status]) -> QuorumFacts | None:
        client, status = self.client_of(member), statuses[member]
        try:
            listed = client.members()
            epoch = client.epoch()
        except EtcdError:
            return None
        # Ignore members of other clusters, such as a member that has come back with data from an earlier epoch.
        own_statuses = {each.member: each for each in statuses.values() if each.cluster == listed.header.cluster_id}
        return QuorumFacts(
            epoch=epoch,
            cluster_id=int(listed.header.cluster_id),
            listed_members=tuple(_parse_listed_member(each, own_statuses, status.leader) for each in listed.members),
            leader_id=status.leader,
            corrupt=status.corrupt,
            no_space=status.no_space,
            min_etcd_version=max((each.min_etcd_version for each in own_statuses.values()), default=()),
        )


def _parse_listed_member(listed: Any, statuses: Mapping[int, Status], leader_id: int) -> ListedMember:  # noqa: ANN401  # untyped stubs
    status = statuses.get(listed.ID)
    peer_url = next(filter(None, map(_PEER_URL.fullmatch, listed.peerURLs)), None)
    return ListedMember(
        id=int(listed.ID),
        member=int(peer_url[1]) if peer_url is not None else None,
        is_voter=not listed.isLearner,
        is_unstarted=listed.isLearner and not listed.name,
        is_healthy=status is not None and status.leader == leader_id and status.is_in_sync(statuses.values()),
        sizes=status.sizes if status is not None and status.sizes.quota else None,
    )
