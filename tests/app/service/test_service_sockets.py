import resource
import socket
from contextlib import closing
from unittest.mock import Mock

import pytest

from service.sockets import listen, raise_open_file_limit


def can_connect(address, port):
    try:
        socket.create_connection((address, port), timeout=60).close()
    except ConnectionRefusedError:
        return False
    return True


def test_socket_without_address_accepts_ipv4_and_ipv6():
    with closing(listen(0)) as listener:
        port = listener.getsockname()[1]
        assert can_connect("127.0.0.1", port)
        assert can_connect("::1", port)


@pytest.mark.parametrize(("address", "other"), [("127.0.0.1", "::1"), ("::1", "127.0.0.1")])
def test_socket_with_address_listens_only_there(address, other):
    with closing(listen(0, address)) as listener:
        port = listener.getsockname()[1]
        assert can_connect(address, port)
        assert not can_connect(other, port)


def test_socket_accepts_ipv4_where_ipv6_is_missing(monkeypatch):
    monkeypatch.setattr(socket, "has_dualstack_ipv6", lambda: False)
    with closing(listen(0)) as listener:
        assert listener.family == socket.AF_INET
        assert can_connect("127.0.0.1", listener.getsockname()[1])


@pytest.mark.parametrize("refusal", [None, ValueError, OSError])
@pytest.mark.parametrize(
    ("soft", "hard", "wanted"),
    [(1024, 524288, 524288), (256, resource.RLIM_INFINITY, 10240), (65536, resource.RLIM_INFINITY, 65536)],
)
def test_file_limit_is_raised_where_possible(monkeypatch, soft, hard, wanted, refusal):
    monkeypatch.setattr(resource, "getrlimit", lambda _: (soft, hard))
    monkeypatch.setattr(resource, "setrlimit", Mock(side_effect=refusal))
    raise_open_file_limit()
    resource.setrlimit.assert_called_once_with(resource.RLIMIT_NOFILE, (wanted, hard))
