"""The document /openapi.json.

`ValidatingClient` compares it with the answers in other tests, and so does tests/members/test_openapi.py.
"""

import re
from urllib.parse import urljoin

from openapi_spec_validator import validate


def test_openapi_document_is_valid_with_relative_server(client):
    document = client.simulate_get("/openapi.json").json
    validate(document)
    [server] = document["servers"]
    assert urljoin("http://host/counter/openapi.json", server["url"]) == "http://host/counter/"


def test_totals_and_values_have_64_bits(client):
    """Without a format, generated clients use 32 bits."""
    schemas = re.findall(r'"(value|first|total|limit)": (\{"type": [^}]*)', client.simulate_get("/openapi.json").text)
    assert {name for name, _ in schemas} == {"value", "first", "total", "limit"}
    assert [name for name, schema in schemas if '"format": "int64"' not in schema] == []
