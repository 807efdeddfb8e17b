"""Tests of the live page's source. `test_page.py` in tests/members and tests/e2e tests it in a browser."""

import base64
import hashlib
import json
import re
import shutil
import subprocess

import pytest

# Stubs for the browser APIs that the page's script uses. Increments get the responses in `increments`, then a value.
BROWSER = """
const keys = [];
const anything = new Proxy(() => anything, { get: () => anything });
const field = { addEventListener() {}, validity: { valid: true } };
const lost = () => { throw TypeError("lost"); };
const error = (status, body) => () => new Response(body, { status });
const increments = [];
Object.assign(globalThis, {
  addEventListener() {},
  setTimeout: setImmediate,
  setInterval() {},
  location: { origin: "http://counter", pathname: "/", hash: "" },
  document: {
    getElementById: (id) => (id === "name" ? field : anything),
    querySelector: () => ({ addEventListener: (_, listener) => (press = listener) }),
  },
  async fetch(address, { headers }) {
    if (!address.endsWith("/increment")) return new Promise(() => {});
    keys.push(headers["Idempotency-Key"]);
    return increments.length ? increments.shift()() : { ok: true, json: () => ({ value: 1 }) };
  },
});
"""
TWO_CLICKS = """
press({ preventDefault() {}, timeStamp: 0 });
process.once("beforeExit", () => press({ preventDefault() {}, timeStamp: 1000 }));
process.on("exit", () => console.log(JSON.stringify(keys)));
"""


@pytest.fixture
def page(client):
    return client.simulate_get("/")


def test_page_is_one_document(page):
    assert page.headers["content-type"] == "text/html; charset=utf-8"
    assert page.headers["x-content-type-options"] == "nosniff"
    assert page.text.startswith("<!doctype html>")
    assert ".css */" not in page.text
    assert ".js */" not in page.text


@pytest.mark.parametrize(("element", "directive"), [("style", "style-src"), ("script", "script-src")])
def test_policy_allows_only_own_style_and_script(page, element, directive):
    [text] = re.findall(rf"<{element}[^>]*>(.*?)</{element}>", page.text, re.DOTALL)
    policy = dict(part.split(" ", 1) for part in page.headers["content-security-policy"].split("; "))

    digest = base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()
    assert policy[directive] == f"'sha256-{digest}'"
    assert policy["default-src"] == "'none'"
    assert policy["connect-src"] == "'self'"


def test_page_uses_only_relative_urls(page):
    """An ingress may serve the page under any path."""
    addresses = re.findall(r"""(?:src|href|url\(|from|fetch\()\s*=?\s*["'`]([^"'`]*)""", page.text)
    assert [address for address in addresses if not address.startswith(("${BASE_URL}", "data:image/svg+xml"))] == [
        "status"
    ]


@pytest.mark.skipif(shutil.which("node") is None, reason="install Node.js, or run `make promtool` as root")
@pytest.mark.parametrize(
    "responses",
    [
        """lost, error(503, '{"outcome": "unknown"}')""",
        """error(404, "404 page not found"), error(409, '{"message": "Conflict"}')""",  # from a proxy
        """lost, lost, error(400, '{"outcome": "not_counted"}')""",
        """lost, lost, error(409, '{"outcome": "unknown"}')""",
        """lost, lost, error(503, '{"outcome": "unknown", "message": "Counting is on hold since noon."}')""",
    ],
)
def test_click_is_retried_until_response_is_final(page, responses):
    [script] = re.findall(r"<script[^>]*>(.*?)</script>", page.text, re.DOTALL)
    program = f"{BROWSER}increments.push({responses});\n{script}{TWO_CLICKS}"
    process = subprocess.run(["node", "-"], input=program, capture_output=True, text=True)
    first_try, second_try, third_try, next_click = json.loads(process.stdout or process.stderr)
    assert first_try == second_try == third_try != next_click
