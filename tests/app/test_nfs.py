"""Tests of the NFS server's volume setup, and of its probe against a fake nfs-ganesha."""

import os
import re
import socket
import struct
import threading
from pathlib import Path

import pytest

from nfs import __main__ as server
from nfs import probe


def test_volume_gets_configured_folders_and_keeps_files(tmp_path, monkeypatch):
    owners = {}
    monkeypatch.setattr(os, "chown", lambda path, *owner: owners.update({path.name: owner}))
    server.prepare(tmp_path)
    (tmp_path / "snapshots" / "kept").touch()
    server.prepare(tmp_path)
    assert {str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*")} == {
        *("recovery", "snapshots", "snapshots/.probe", "snapshots/kept")
    }
    config = Path(server.__file__).with_name("ganesha.conf").read_text()
    assert all(f" = /data/{folder};" in config for folder in ("recovery", "snapshots"))
    clients = re.findall(r"Squash = All_Squash;\n +Anonymous_Uid = (\d+);\n +Anonymous_Gid = (\d+);", config)
    assert [owners] == [{"snapshots": (int(user), int(group))} for user, group in clients], "clients may write there"
    assert " Access_Type = RW;" in config


def pack_words(*values):
    return struct.pack(f">{len(values)}I", *values)


@pytest.mark.parametrize(
    ("status", "content", "error"),
    [
        (0, b"served\n", None),
        (0, b"other", "NFS status 0"),
        (2, b"", "NFS status 2"),  # the response if the volume could not be exported
        (None, b"", "NFS status 0"),
    ],
)
def test_probe_succeeds_only_if_file_is_readable(status, content, error):
    calls = []
    reply = pack_words(1, 1, 0, 0, 0, 0, status or 0, 0, 4, len(content)) + content + bytes(-len(content) % 4)

    def serve():
        connection, _ = listener.accept()
        with connection:
            [header] = struct.unpack(">I", connection.recv(4, socket.MSG_WAITALL))
            calls.append(connection.recv(header & 0x7FFFFFFF, socket.MSG_WAITALL))
            if status is not None:
                connection.sendall(pack_words(1 << 31 | len(reply)) + reply)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=serve)
        thread.start()
        if error is None:
            probe.check(*listener.getsockname())
        else:
            with pytest.raises(OSError, match=error):
                probe.check(*listener.getsockname())
        thread.join()
    [call] = calls
    assert call[:24] == pack_words(1, 0, 2, 100003, 4, 1), "a call of NFS version 4, procedure COMPOUND"
    assert call.index(b"snapshots") < call.index(b".probe")
