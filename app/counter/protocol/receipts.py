"""A replica's receipt: the key `w/ADDRESS/POD/NODE/ID`, which each of the replica's batches writes.

Its value holds the totals before the last batch, and how many numbers the replica has issued with this receipt:
`NAME=TOTAL NAME=TOTAL +=COUNTED`.
"""

from collections.abc import Mapping

from etcd.keys import RECEIPT_PREFIX

_COUNTED = "+"  # no counter has this name


def receipt_key(owner: str, unique_id: str) -> str:
    """Return the key of a receipt. `owner` is ADDRESS/POD/NODE."""
    return f"{RECEIPT_PREFIX.decode()}{owner}/{unique_id}"


def owner_of(receipt: str) -> str:
    """Return the owner of the receipt with this key, as ADDRESS/POD/NODE."""
    return receipt.removeprefix(RECEIPT_PREFIX.decode()).rpartition("/")[0]


def address_in(receipt: str) -> str:
    """Return the address at which the owner of the receipt with this key accepts batches."""
    return owner_of(receipt).partition("/")[0]


def encode(totals: Mapping[str, int], counted: int) -> bytes:
    return " ".join(f"{name}={total}" for name, total in (*totals.items(), (_COUNTED, counted))).encode()


def previous_totals_in(value: bytes) -> dict[str, int]:
    """Return the totals before the owner's last batch."""
    words = (word.rpartition("=") for word in value.decode().split())
    return {name: int(total) for name, _, total in words if name != _COUNTED}


def counted_in(value: bytes) -> int:
    """Return how many numbers the owner has issued with this receipt, across all counters."""
    return int(value.rpartition(b" +=")[2]) if b" +=" in value else 0
