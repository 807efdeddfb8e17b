"""The counters' keys in etcd, and their values.

| key          | value                                                                                                |
| ------------ | ---------------------------------------------------------------------------------------------------- |
| `n/NAME`     | a counter's total; `n/` is the counter without a name                                                |
| `w/OWNER/ID` | a replica's receipt, on its lease, see `counter/protocol/receipts.py`                                |
| `kHASH`      | a result: the value that an Idempotency-Key got, and its `by` unless that is 1; `?` if it is unknown |
| `ages`       | how old revisions are, see `counter/protocol/expiry.py`                                              |
| `epoch`      | which epoch this is, see `service/epochs.py`                                                         |
| `resumed`    | whether counting is on hold, see `service/holds.py`                                                  |
| `v/ID`       | what a replica knew when it merged its values, during a recovery                                     |

No ID is used twice. HASH is the hash of an Idempotency-Key and its counter's name.
"""

import hashlib
import re

from etcd.errors import UnreadableKeyError
from service.epochs import Epoch, parse_epoch

TOTAL_PREFIX = b"n/"
RECEIPT_PREFIX = b"w/"
RESULT_PREFIX = b"k"
VIEW_PREFIX = b"v/"
AGES = b"ages"
EPOCH = b"epoch"
RESUMED = b"resumed"

# The name of a counter. `.` and `..` are not allowed, because clients resolve such paths before they send them.
NAME_PATTERN = re.compile(r"(?!\.\.?$)[A-Za-z0-9._~-]{1,100}")
NAME_RULE = "1 to 100 letters of ASCII, digits, '.', '_', '~' or '-', and not '.' or '..' alone"

# The largest number that a counter can skip to. It leaves seven trillion numbers before a total exceeds JavaScript's
# Number.MAX_SAFE_INTEGER.
MAX_ABOVE = 9 * 10**15

# The key range that replicas watch. It covers results, totals, `resumed`, views and receipts.
WATCHED_RANGE = (b"k", b"x")

# The hash length, in bytes. With its prefix, an etcd key is then 16 bytes long. For a 17-byte key, Go would allocate 8
# more bytes in a member's memory. With ten million keys, the probability of a hash collision is 10^-22.
_HASH_BYTES = 15

_MAX_DIGITS = 1000  # the longest valid total; by default, Python parses at most 4300 digits

# The result of an increment whose value is unknown.
UNKNOWN_RESULT = b"?"


def total_key(name: str) -> bytes:
    return TOTAL_PREFIX + name.encode()


def counter_name(key: bytes) -> str:
    """Return the counter name in a total's etcd key."""
    return key.removeprefix(TOTAL_PREFIX).decode(errors="replace")


def result_key(name: str, key: str) -> bytes:
    """Return the etcd key that stores an Idempotency-Key's result. Idempotency keys are scoped to their counter."""
    scoped_key = f"{name}/{key}" if name else key
    return RESULT_PREFIX + hashlib.sha256(scoped_key.encode()).digest()[:_HASH_BYTES]


def encode_result(value: int, by: int) -> bytes:
    """Encode the result of an increment that added `by` and returned `value`."""
    return b"%d" % value if by == 1 else b"%d %d" % (value, by)


def parse_total(value: bytes) -> int | None:
    """Return a counter's total, or None if the value is invalid. Only a manual edit can produce an invalid value.

    Surrounding whitespace is allowed, because `echo 5 | etcdctl put n/x` stores a newline.
    """
    return int(value) if value.strip().isdigit() and len(value) <= _MAX_DIGITS else None


def first_number(value: bytes) -> int:
    """Return the number at the beginning of a value, or 0 if there is none."""
    return parse_total(value.lstrip().partition(b" ")[0]) or 0


def epoch_in(value: bytes) -> Epoch:
    """Parse the value of the etcd key `epoch`. Raises UnreadableKeyError."""
    try:
        return parse_epoch(value)
    except ValueError:
        raise UnreadableKeyError(EPOCH, value) from None


def parse_numbers(key: bytes, value: bytes) -> list[int]:
    """Return the space-separated numbers in a value. Raises UnreadableKeyError."""
    words = value.split(b" ")
    if not all(word.isdigit() for word in words):
        raise UnreadableKeyError(key, value)
    return [int(word) for word in words]
