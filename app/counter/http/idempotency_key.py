"""Parses the Idempotency-Key header. Replicas normalize the key, and etcd stores a hash of the normalized key.

draft-ietf-httpapi-idempotency-key-header-07 defines the header as a structured field string (RFC 9651 3.3.3), which is
quoted. Most clients omit the quotes, so the quoted and the unquoted form are treated as the same key.
"""

import hashlib
import re
from base64 import urlsafe_b64encode

_MAX_LENGTH = 255

_HEADER = re.compile(r'"(?P<quoted>(?:[ !#-\[\]-~]|\\["\\])*)"|(?P<bare>[!#-~][!-~]*)')

# Plain keys are left unchanged. All other keys are normalized to a hash prefixed with ~, so the two kinds can't
# collide.
_PLAIN = re.compile(r"[A-Za-z0-9_.:-]{1,64}")

# This many bytes rule out accidental hash collisions, and the encoded hash is still shorter than the longest plain key.
_HASH_BYTES = 24

# A template placeholder that was not substituted: ${...}, #{...}, @{...}, {{...}} or $(...).
_TEMPLATE = re.compile(r"[$#@{]\{.*\}|\$\(.*\)")

# Patterns that indicate a mistake only if the key has no digit: {...}, <...>, $ID, %s, and the words that programming
# languages print for a missing value. Brackets around " or @ are allowed, because JSON and e-mail addresses have them.
_SHORT_TEMPLATE = re.compile(r'[{<][^"@]*[}>]|(?<![A-Za-z])\$[A-Za-z_]+$|%(\(\w+\))?[sdv](?![A-Za-z])|\[object ')
_MISSING_VALUES = ("undefined", "null", "NULL", "None", "nil", "NaN")
_DIGIT = re.compile("[0-9]")

_NIL_UUID = "00000000-0000-0000-0000-000000000000"

# Matches variants and misspellings of the header name, with hyphens removed. It deliberately does not match other
# services' headers, such as I-Twilio-Idempotency-Token, so that their webhooks are still counted.
_KEY_NAME = re.compile(r"x?i[a-z]{1,3}mpot[a-z]{3,5}(key|id|token)?")


def is_key_name(name: str) -> bool:
    """Return whether a header, parameter or field name is a variant or misspelling of Idempotency-Key."""
    return _KEY_NAME.fullmatch(re.sub("[-_ ]", "", name.lower())) is not None


def normalized_key(header: str) -> str:
    """Return the normalized key from a header value. It has at most 64 characters, and quoting does not affect it.

    Raises ValueError if the key is invalid. The error message says what is allowed.
    """
    matched = _HEADER.fullmatch(header)
    key = matched and (matched["bare"] or re.sub(r"\\(.)", r"\1", matched["quoted"]))
    if not key or len(key) > _MAX_LENGTH:
        raise ValueError(
            f"must be 1 to {_MAX_LENGTH} visible characters of ASCII, or a quoted string of them and spaces"
        )
    if _is_placeholder(key):
        raise ValueError(
            "must differ from increment to increment, and this is a missing value or a template that is not filled in"
        )
    if _PLAIN.fullmatch(key):
        return key
    digest = hashlib.sha256(key.encode("ascii")).digest()[:_HASH_BYTES]
    return f"~{urlsafe_b64encode(digest).decode('ascii')}"


def _is_placeholder(key: str) -> bool:
    """Return whether the key is a placeholder sent by mistake. All increments with it would get the same value."""
    if _TEMPLATE.search(key) or _NIL_UUID in key:
        return True
    if _DIGIT.search(key):  # the common case; even `order-17-null` is unique per order
        return False
    words = re.split("[^A-Za-z]+", key)
    return bool(_SHORT_TEMPLATE.search(key)) or any(
        missing in words or missing.lower() == key.lower() for missing in _MISSING_VALUES
    )
