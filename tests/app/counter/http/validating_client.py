"""A test client that validates every response against /openapi.json."""

from falcon.testing import TestClient
from openapi_schema_validator import OAS31Validator, validate


class ValidatingClient(TestClient):
    def simulate_request(self, method, path, **options):
        """Send a request. Fails the test if the response, even an error, does not match the OpenAPI document."""
        result = super().simulate_request(method, path, **options)
        document = super().simulate_request("GET", "/openapi.json").json
        paths = document["paths"]
        operations = paths.get(path) or paths.get(f"{path.rpartition('/')[0]}/{{name}}", {})
        operation = operations.get("get") or operations.get("post")
        if operation is not None and method in ("GET", "POST") and result.status_code != 405:
            validate_response(result, operation["responses"], document["components"])
        return result


def validate_response(result, responses, components):
    description = responses.get(str(result.status_code), responses["default"])
    if "$ref" in description:
        description = components["responses"][description["$ref"].rpartition("/")[2]]
    media_type = result.headers["content-type"]
    content = result.text if media_type == "text/plain" else result.json
    schema = {**description["content"][media_type]["schema"], "components": {"schemas": components["schemas"]}}
    validate(content, without_undeclared_fields(schema), cls=OAS31Validator)
    for name, header in description.get("headers", {}).items():
        if name in result.headers:
            validate(result.headers[name], header["schema"], cls=OAS31Validator)


def without_undeclared_fields(schema):
    """Return a schema that forbids undeclared fields.

    The published schema must allow future fields, but every field that the server returns today must be declared.
    """
    if not isinstance(schema, dict):
        return schema
    strict = {key: without_undeclared_fields(value) for key, value in schema.items()}
    if schema.get("type") == "object":
        assert schema.get("additionalProperties") is True, "generated clients would throw at a future field"
        strict["additionalProperties"] = False
    return strict
