"""Unusual and invalid requests, as bytes on a connection (RFC 9110 and 9112).

Nearly all of them are for /increment, so each 200 must add one to the count, and any other status nothing.
"""

import http.client
import json
import re
import socket

import pytest

from counter.http.api import create_app
from counter.http.server import Server
from service.sockets import listen
from tests.app.counter.http.running_server import serving
from tests.waiting import TIMEOUT

HOST = b"Host: a.host\r\n"
GET = b"GET /increment HTTP/1.1\r\n" + HOST
POST = b"POST /increment HTTP/1.1\r\n" + HOST
TWO_TYPES = b"Content-Type: text/plain\r\ncontent-type: application/json\r\n"
NEXT = GET + b"\r\n"
CHUNKS = POST + b"Transfer-Encoding: chunked\r\n\r\n"


def line(first):
    return first + b"\r\n" + HOST + b"\r\n"


def target(path):
    return line(b"GET " + path + b" HTTP/1.1")


def header(more):
    return GET + more + b"\r\n\r\n"


def body(length, sent):
    return POST + b"Content-Length: " + length + b"\r\n\r\n" + sent


def with_harmless_mistakes(sent):
    """Give the first request an invalid Host, if it has a Host, and two content types."""
    return re.sub(rb"HTTP/1\.[01]\r\n", rb"\g<0>" + TWO_TYPES, sent.replace(HOST, b"Host: :80\r\n", 1), count=1)


# For each description, the bytes to send, and the expected status of each response.
SERVED = {
    "empty lines before a request": (b"\r\n\r\n" + NEXT, 200),
    "two requests at once": (NEXT * 2, 200, 200),
    "HTTP/1.0": (b"GET /increment HTTP/1.0\r\n\r\n" * 2, 200),
    "HTTP/1.0 with keep-alive": (b"GET /increment HTTP/1.0\r\nConnection: keep-alive\r\n\r\n" * 2, 200, 200),
    "a query that is not encoded as it should be": (target(b'/increment?a=%zz|{"b"}'), 200),
    "more slashes than it needs": (target(b"//fetch//orders/"), 200),
    "an absolute URL": (target(b"http://a.host:80/increment"), 200),
    "an absolute URL with https": (target(b"https://a.host/increment"), 200),
    "a webhook's own idempotency header": (header(b"I-Twilio-Idempotency-Token: a"), 200),
    "a misspelled key beside the key": (header(b"Idempotency_Key: a\r\nIdempotency-Key: a"), 200),
    "OPTIONS for the server as a whole": (line(b"OPTIONS * HTTP/1.1"), 200),
    **{
        f"the Host {host}": (f"GET /increment HTTP/1.1\r\nhost: {host}\r\n\r\n".encode(), 200)
        for host in ("[::1]:80", ":80", "outbound|8080||svc-counter", "a:0", "a:123456", "zähler", "[1.2]", "a%")
    },
    "two content types": (header(TWO_TYPES.rstrip()), 200),
    "non-ASCII characters in a value": (header("X-Name: é".encode()), 200),
    "a thousand headers": (GET + b"X-Many: a\r\n" * 1000 + b"\r\n", 200),
    "a body with GET": (GET + b"Content-Length: 4\r\n\r\nbody" + NEXT, 200, 200),
    "a request in a body": (body(b"%d" % len(NEXT), NEXT), 200),
    "100-continue": (POST + b"Expect: 100-continue\r\nContent-Length: 4\r\n\r\nbody", 100, 200),
    "100-continue without a body": (POST + b"Expect: 100-continue\r\nContent-Length: 0\r\n\r\n" + NEXT, 100, 200, 200),
    "100-continue after a request": (
        NEXT + POST + b"Expect: 100-continue\r\nContent-Length: 4\r\n\r\nbody",
        200,
        100,
        200,
    ),
    "chunks": (CHUNKS + b"4;a=b\r\nbody\r\n1\r\n.\r\n0\r\nX-Sum: 1\r\n\r\n", 200),
    "chunks, and another request": (CHUNKS + b"0\r\n\r\n" + NEXT, 200, 200),
    "close among others": (header(b"Connection: Upgrade, Close") + NEXT, 200),
    "an upgrade to HTTP/2": (header(b"Connection: Upgrade\r\nUpgrade: h2c") + NEXT, 200, 200),
}
REFUSED = {
    "two spaces in the start line": (line(b"GET  /increment HTTP/1.1"), 400),
    "lines that end with LF alone": (b"GET /increment HTTP/1.1\nHost: a.host\n\n", 400),
    "a first line that ends with LF alone": (b"GET /increment HTTP/1.1\n", 400),
    **{
        f"a key as {name}": (header(f"{name}: a".encode()), 400)
        for name in ("Idempotency_Key", "IdempotencyKey", "Idempotence-Key", "Indempotency-Key", "X-Idempotency-Id")
    },
    "a space before the start line": (b" " + NEXT, 400),
    "a bare CR before the start line": (b"\r" + NEXT, 400),
    "a space between two requests": (NEXT + b" " + NEXT, 200, 400),
    "no version": (line(b"GET /increment"), 400),
    "a fragment, which would hide a parameter": (target(b"/increment?a=#&limit=0"), 400),
    "a folded header": (header(b"X-Folded: a\r\n b"), 400),
    "a token in a trailer": (CHUNKS + b"0\r\nAuthorization: Bearer a\r\n\r\n", 400),
    "a method alone": (line(b"GET"), 400),
    "the start of TLS": (b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n", 400),
    "the start of HTTP/2": (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 505),
    "a lowercase method": (line(b"get /increment HTTP/1.1"), 400),
    "a path without its /": (target(b"increment"), 400),
    "half an IPv6 address": (target(b"http://[::1/increment"), 400),
    "non-ASCII characters in a path": (target("/é".encode()), 400),
    "a refusal without a body": (b"HEAD /static HTTP/1.1\r\n\r\n", 400),
    "HEAD, which must not count": (line(b"HEAD /increment HTTP/1.1"), 405),
    "no Host": (b"GET /increment HTTP/1.1\r\n\r\n", 400),
    "two Hosts": (header(b"Host: b.host"), 400),
    "a Host with a path": (b"GET /increment HTTP/1.1\r\nHost: a/b\r\n\r\n", 400),
    "space before the colon": (header(b"X-Spaced : a"), 400),
    "a bare CR in a value": (header(b"X-Cr: a\rb"), 400),
    "a bare LF in a second content type": (header(b"Content-Type: a\r\nContent-Type: b\nContent-Length: 4"), 400),
    "a folded second content type": (header(b"Content-Type: a\r\nContent-Type: b\r\n c"), 400),
    "a bare LF in Host": (b"GET /increment HTTP/1.1\r\nHost: :80\nContent-Length: 4\r\n\r\n", 400),
    "a bare LF in a value": (header(b"X-Lf: a\nX-Other: b"), 400),
    "a target that is too long": (target(b"/" + b"a" * 20_000), 431),
    "too many headers": (GET + b"X-Many: a\r\n" * 2000 + b"\r\n", 431),
    "an invalid request between two valid ones": (NEXT + b"no request\r\n\r\n" + NEXT, 200, 400),
    "half a request": (GET,),
}
# If a server parses these requests differently than its proxy does, it may mistake part of one request for another
# request (request smuggling).
AMBIGUOUS = {
    "a body that is too large": (body(b"1000000", b"body"), 413),
    "too large a body after 100-continue": (body(b"1000000\r\nExpect: 100-continue", b""), 413),
    "a length of 5000 digits": (body(b"9" * 5000, b""), 400),
    "two lengths": (body(b"4\r\nContent-Length: 5", b"body" + NEXT), 400),
    "a length with a plus": (body(b"+4", b"body" + NEXT), 400),
    "chunks and a length": (body(b"%d\r\nTransfer-Encoding: chunked" % (5 + len(NEXT)), b"0\r\n\r\n" + NEXT), 200),
    "chunks in HTTP/1.0": (b"POST /increment HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n" + NEXT, 400),
    **{
        f"chunked twice, {how}": (POST + b"Transfer-Encoding: chunked" + again + b"\r\n\r\n0\r\n\r\n" + NEXT, status)
        for how, again, status in (
            ("in two headers", b"\r\nTransfer-Encoding: chunked", 501),
            ("in one header", b", Chunked", 501),
            ("on a continuation line", b",\r\n chunked", 400),
        )
    },
    "an empty coding": (POST + b"Transfer-Encoding:\r\n\r\n" + NEXT, 400),
    "a chunk whose size ends with LF": (CHUNKS + b"4\n\r\nbody\r\n0\r\n\r\n" + NEXT, 400),
    "a trailer that ends with LF": (CHUNKS + b"0\r\nX-Sum: 1\n\n" + NEXT, 400),
    "a chunk that is longer than its size": (CHUNKS + b"3\r\nbody\r\n0\r\n\r\n", 400),
    "a chunk that is too large": (CHUNKS + b"fffffffffffffffff\r\n" + b"a" * 70_000, 413),
    "another coding": (POST + b"Transfer-Encoding: gzip, chunked\r\n\r\n" + NEXT, 501),
}


@pytest.fixture
def connection(dependencies, stopping):
    server = Server(create_app(dependencies), listen(0), stopping)
    with serving(server), socket.create_connection(("127.0.0.1", server.port), TIMEOUT) as connection:
        yield connection


@pytest.mark.parametrize(
    ("sent", "answers"),
    [
        pytest.param(sent, answers, id=description)
        for description, (sent, *answers) in (SERVED | REFUSED | AMBIGUOUS).items()
    ],
)
@pytest.mark.parametrize("has_harmless_mistakes", [False, True])
def test_odd_request_gets_expected_statuses(connection, replica, sent, answers, has_harmless_mistakes):
    if has_harmless_mistakes:
        sent = with_harmless_mistakes(sent)
    assert list(statuses(connection, sent)) == answers
    assert replica.epoch_state.total_of("").value == (answers.count(200) if b"/increment" in sent else 0)


@pytest.mark.parametrize("name", [b"Idempotency-Key", b"X-Idempotency-Key"])
def test_key_that_connection_names_counts_once(connection, replica, name):
    first, retry = (header(b"Connection: %s, %s\r\n%s: a" % (option, name, name)) for option in (b"Upgrade", b"close"))
    assert list(statuses(connection, first + retry + NEXT)) == [200, 200]
    assert replica.epoch_state.total_of("").value == 1


FORM_TYPE = b"Content-Type: multipart/form-data; boundary=a\r\n"
JSON_TYPE = b"Content-Type: application/json\r\n"


@pytest.mark.parametrize("types", [FORM_TYPE * 2, JSON_TYPE + FORM_TYPE, FORM_TYPE + JSON_TYPE])
def test_repeated_content_type_still_reveals_mistakes(connection, types):
    form = b'--a\r\nContent-Disposition: form-data; name="by"\r\n\r\n5\r\n--a--\r\n'
    assert list(statuses(connection, POST + types + b"Content-Length: %d\r\n\r\n" % len(form) + form)) == [400]


@pytest.mark.parametrize(
    "lines",
    [
        b"Authorization: Bearer s3cret\n",
        b"Authorization: Bearer s3cret\r",
        b"Authorization: Bearer s3cret\r\n\r\nIdempotency-Key: a",
        b"Authorization: Bearer \r\ns3cret",
        b" Authorization: Bearer s3cret",
        b"Authorization : Bearer s3cret",
        b"Authorization: Bearer s3cret\x00",
        b"Cookie: a=s3cret\nb",
        b"Transfer-Encoding: s3cret",
        b"Content-Length: s3cret",
        b"Host: s3cret/",
        HOST + b"Transfer-Encoding: chunked\r\n\r\n0\r\nX-Trailer: s3cret\n",
        HOST + b"Transfer-Encoding: chunked\r\n\r\n0\r\n X-Trailer: s3cret",
    ],
)
def test_neither_response_nor_log_quotes_a_header(connection, caplog, lines):
    caplog.set_level("DEBUG")
    connection.sendall(b"POST /increment HTTP/1.1\r\n" + lines + b"\r\n" + HOST + b"\r\n")
    connection.shutdown(socket.SHUT_WR)
    with connection.makefile("rb") as stream:
        answer = stream.read().decode()
    assert '"outcome": "not_counted"' in answer
    assert "s3cret" not in answer + caplog.text


@pytest.mark.parametrize(
    ("sent", "advice"),
    [
        (line(b"get /increment HTTP/1.1"), b"a method in capitals"),
        (target(b"/increment/my orders"), b"with a space between them"),
        (target("/counters?prefix=é".encode()), b"a path in ASCII"),
        (target(b"/increment/order#17"), b"without #"),
        (header(b"Authorization: Bearer a\n"), b"may end with a newline"),
    ],
)
def test_error_for_common_mistake_has_advice(connection, sent, advice):
    connection.sendall(sent)
    with connection.makefile("rb") as stream:
        assert advice in stream.read()


def statuses(connection, sent):
    """Send these bytes, half-close the connection, and yield the status of each response.

    Fails if an error has no message.
    """
    connection.sendall(sent)
    connection.shutdown(socket.SHUT_WR)
    with connection.makefile("rb") as answers:
        while first := answers.readline():
            status = int(first.split()[1])
            headers = http.client.parse_headers(answers)
            content = b"" if sent.startswith(b"HEAD") else answers.read(int(headers.get("Content-Length", 0)))
            assert status < 400 or not content or json.loads(content)["message"]
            yield status
