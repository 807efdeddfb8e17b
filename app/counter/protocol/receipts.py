"""A replica's receipt: the etcd key `w/ADDRESS/POD/NODE/ID`, which shows whether its last increments were counted.

Each transaction that counts the replica's increments also writes this key. For example, the value `orders=10 +=250`
says that `orders` was at 10 before these increments, so the first one has the value 11 if it adds 1. It also says that
the replica has issued 250 numbers with this receipt.

The key has a lease, so the receipts are also the list of the replicas that are running.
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
