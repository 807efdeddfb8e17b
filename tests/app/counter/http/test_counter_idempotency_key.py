"""Validation and normalization of the Idempotency-Key header."""

import json
import re
from pathlib import Path

import pytest

from counter import http
from counter.http.idempotency_key import normalized_key

# The pattern by which /openapi.json describes the header.
DOCUMENT = json.loads(Path(http.__path__[0], "openapi.json").read_text())
PATTERN = DOCUMENT["components"]["parameters"]["key"]["schema"]["pattern"]


@pytest.mark.parametrize("key", ["8e03978e-40d5-43dd-bc93-6894a57f9324", "a", "order:17_b.c", "x" * 64])
def test_short_key_stays_unchanged(key):
    """The normalization must never change, or keys that an earlier release has counted would not be found."""
    assert normalized_key(key) == normalized_key(f'"{key}"') == key


def test_other_key_becomes_its_hash():
    assert normalized_key("a,b") == "~HrfFTVKDG7_olCrwscVrdAlSOlntbKmc"
    for quoted, bare in [(r'"a\"b"', 'a"b'), (r'"a\\b"', r"a\b"), (f'"{"x" * 255}"', "x" * 255)]:
        assert re.fullmatch(r"~[A-Za-z0-9_-]{32}", normalized_key(quoted))
        assert normalized_key(quoted) == normalized_key(bare)
        assert re.match(PATTERN, quoted)
        assert re.match(PATTERN, bare)


@pytest.mark.parametrize(
    "header",
    [
        "",
        '""',
        "x" * 256,
        '"' + "x" * 256 + '"',
        "a b",
        "ä",
        '"ä"',
        '"a',
        r'"a\"',
        r'"a\b"',
        '"a"b',
        "a, a",
        '"a", "a"',
    ],
)
def test_invalid_key_is_rejected(header):
    with pytest.raises(ValueError, match="must be 1 to 255 visible characters"):
        normalized_key(header)
    assert not re.match(PATTERN, header)


def test_long_key_is_rejected_quickly():
    """The longest header that the server accepts has 16 KiB."""
    for header in ('"' + "\\" * 16_000, '"' + "a" * 16_000, "a" * 16_000):
        with pytest.raises(ValueError, match="must be"):
            normalized_key(header)


@pytest.mark.parametrize(
    "header",
    [
        *("undefined", "NULL", "none", '"null"', "order-undefined", "shop:None", "<nil>", "NaN", '"[object Object]"'),
        *("${orderId}", "shop1-${order.id}", "{{$guid}}", '"{{ order_id }}"', "#{id}", "$(uuidgen)", "order-{id}"),
        *('{{$json["id"]}}', "@{triggerBody()?['id']}", "{{1.id}}", "shop-@{outputs('Compose_2')}", "$(date+%s)"),
        *("{!Order.Id}", "<%=id%>", "{order['id']}"),
        *("{}", "<key>", "$KEY", "order-%s", "%(id)s", "00000000-0000-0000-0000-000000000000"),
    ],
)
def test_missing_value_or_template_is_rejected(header):
    with pytest.raises(ValueError, match="a missing value or a template"):
        normalized_key(header)


@pytest.mark.parametrize(
    "header",
    [
        "order-17-null",
        "annulled",
        "Nancy-nile",
        "old-count",
        "{8e03978e-40d5-43dd-bc93-6894a57f9324}",
        "<a1@b.example>",
        "<a@b.example>",
        '{"order":{"id":"a"}}',
        "%CE%BB",
    ],
)
def test_similar_key_is_accepted(header):
    assert normalized_key(header)
