"""The document /openapi.json.

`ValidatingClient` validates the responses of other tests against it, and so does tests/members/test_openapi.py.
"""

import re
from urllib.parse import urljoin

from openapi_spec_validator import validate


def test_openapi_document_is_valid_with_relative_server(client):
    document = client.simulate_get("/openapi.json").json
    validate(document)
    [server] = document["servers"]
    assert urljoin("http://host/counter/openapi.json", server["url"]) == "http://host/counter/"


def test_paths_with_counters_take_optional_token(client):
    document = client.simulate_get("/openapi.json").json
    assert document["components"]["securitySchemes"]["token"]["scheme"] == "bearer"
    for path, operations in document["paths"].items():
        expected = None if path in {"/healthz", "/static"} else [{"token": []}, {}]
        for method in operations.keys() - {"parameters"}:
            assert operations[method].get("security") == expected, (method, path)


def test_totals_and_values_have_64_bits(client):
    """Without a format, generated clients use 32 bits."""
    schemas = re.findall(r'"(value|first|total|limit)": (\{"type": [^}]*)', client.simulate_get("/openapi.json").text)
    assert {name for name, _ in schemas} == {"value", "first", "total", "limit"}
    assert [name for name, schema in schemas if '"format": "int64"' not in schema] == []


def test_all_object_schemas_have_names(client):
    """Generated clients would otherwise have models with names like InlineObject."""
    response = client.simulate_get("/openapi.json")
    named = [schema for schema in response.json["components"]["schemas"].values() if "properties" in schema]
    assert response.text.count('"properties"') == len(named)
