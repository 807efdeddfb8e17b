"""The ID that etcd assigns to a new single-member cluster. It is a hash of the member's peer URL and the token.

This ID tells the controller which epoch a member's data belongs to, even before the cluster has ever had a quorum.
Source: computeMemberID and genID in server/etcdserver/api/membership of etcd 3.6.
"""

from hashlib import sha1

from member.addresses import PEER_PORT, member_name, url_of


def cluster_id(token: str, member: int, *, tls: bool = False) -> int:
    own = _hashed(f"{url_of(member_name(member), PEER_PORT, tls=tls)}{token}".encode())
    return int.from_bytes(_hashed(own), "big")


def _hashed(content: bytes) -> bytes:
    return sha1(content, usedforsecurity=False).digest()[:8]
