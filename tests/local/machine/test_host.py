import shutil
import sys

import pytest

from local.layout import Layout
from local.machine import host

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="run the tests of the local cluster on Linux")


def test_last_cluster_restores_settings_and_folders(tmp_path, monkeypatch):
    kernel, folders = tmp_path / "kernel", [tmp_path / "ours", tmp_path / "others"]
    monkeypatch.setattr(host, "KERNEL", kernel)
    monkeypatch.setattr(host, "FOLDERS", [str(folder) for folder in folders])
    monkeypatch.setattr(host, "run", lambda _: None)
    for name in (*host.MINIMUM_SETTINGS, *host.KUBELET_SETTINGS):
        (kernel / name).parent.mkdir(parents=True, exist_ok=True)
        (kernel / name).write_text("0\n")
    (kernel / "fs/inotify/max_user_instances").write_text("4096\n")
    one, two = Layout("one", 0), Layout("two", 1)

    host.prepare(one)
    assert (kernel / "net/ipv4/ip_forward").read_text() == "1"
    assert (kernel / "fs/inotify/max_user_instances").read_text() == "4096\n"
    (kernel / "kernel/panic").write_text("10")  # as a kubelet does
    host.prepare(two)
    for folder in folders:
        folder.mkdir()
    (folders[1] / "file").touch()

    shutil.rmtree(one.run_folder)
    host.restore(one)
    assert (kernel / "kernel/panic").read_text() == "10"
    assert folders[0].exists()

    shutil.rmtree(two.run_folder)
    host.restore(two)
    assert (kernel / "net/ipv4/ip_forward").read_text() == (kernel / "kernel/panic").read_text() == "0"
    assert [folder.exists() for folder in folders] == [False, True]
    assert not one.run_folder.parent.exists()
