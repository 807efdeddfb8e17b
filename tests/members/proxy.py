"""A TCP proxy that can drop replies, so that a request is executed but the client never learns the outcome."""

import contextlib
import socket
import threading

from etcd.endpoints import Endpoint


class Proxy:
    """Forwards connections to a member. While the proxy is muted, the member's replies are lost."""

    def __init__(self, member: Endpoint) -> None:
        self.lost_replies = 0  # roughly
        self._member = member
        self._lock = threading.Lock()
        self._is_muted = False
        self._clients_without_reply: set[socket.socket] = set()
        self._listener = socket.create_server(("127.0.0.1", 0))
        threading.Thread(target=self._accept, daemon=True).start()

    @property
    def endpoint(self) -> Endpoint:
        return Endpoint("127.0.0.1", self._listener.getsockname()[1])

    def mute(self) -> None:
        with self._lock:
            self._is_muted = True

    def unmute(self) -> None:
        """Forward replies again. Connections that have lost a reply are closed."""
        with self._lock:
            self._is_muted = False
            for client in self._clients_without_reply:
                with contextlib.suppress(OSError):
                    client.shutdown(socket.SHUT_RDWR)
            self._clients_without_reply.clear()

    def close(self) -> None:
        """Accept no more connections. Open ones last until one of their ends closes them."""
        self._listener.shutdown(socket.SHUT_RDWR)  # `close` alone would not wake the thread in `accept`
        self._listener.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                try:
                    member = socket.create_connection((self._member.host, self._member.port))
                except ConnectionError:  # the member is down
                    client.close()
                    continue
                threading.Thread(target=self._pass_requests, args=(client, member), daemon=True).start()
                threading.Thread(target=self._pass_replies, args=(client, member), daemon=True).start()

    def _pass_requests(self, client: socket.socket, member: socket.socket) -> None:
        with client, contextlib.suppress(OSError):
            while data := client.recv(65536):
                member.sendall(data)
        with contextlib.suppress(OSError):
            member.shutdown(socket.SHUT_RDWR)

    def _pass_replies(self, client: socket.socket, member: socket.socket) -> None:
        with member, contextlib.suppress(OSError):
            while data := member.recv(65536):
                if self._drops_reply_to(client):
                    while member.recv(65536):  # after a lost reply, later ones must not get through either
                        self.lost_replies += 1
                    return  # `unmute` ends the client's connection, even if the member has ended its own
                client.sendall(data)
            client.shutdown(socket.SHUT_RDWR)  # `close` alone would not wake the thread that forwards requests

    def _drops_reply_to(self, client: socket.socket) -> bool:
        with self._lock:
            if self._is_muted:
                self.lost_replies += 1
                self._clients_without_reply.add(client)
            return self._is_muted
