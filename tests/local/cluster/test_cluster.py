import os
import platform
import socket
import sys
from pathlib import Path

import pytest
from kubernetes.client import Configuration
from kubernetes.config import load_kube_config

from ha_counter.errors import CommandError
from local.cluster import certificates, cluster, node, registry
from local.machine import daemons
from tools.commands import run


def test_unsupported_machine_gets_advice(monkeypatch):
    monkeypatch.setattr(sys, "platform", "linux")
    monkeypatch.setattr(platform, "machine", lambda: "x86_64")
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    with pytest.raises(CommandError, match=r"needs root .* use sudo, or use a kind cluster: `make up STACK=kind`"):
        cluster.require_linux_root()

    monkeypatch.setattr(sys, "platform", "darwin")
    with pytest.raises(
        CommandError, match=r"needs Linux on x86-64, this is .*; use a kind cluster: `make up STACK=kind`"
    ):
        cluster.require_linux_root()


@pytest.mark.skipif(sys.platform != "linux", reason="run the tests of the local cluster on Linux")
def test_certificates_are_created_once_and_valid(cluster):
    certificates.create(cluster)
    before = cluster.kubeconfig.stat()
    certificates.create(cluster)

    assert cluster.kubeconfig.stat() == before
    assert cluster.kubeconfig.stat().st_mode & 0o777 == 0o600
    served = ["-verify_ip", str(cluster.control_plane.address), Path("kube-apiserver.crt")]
    for words in ([Path("admin.crt")], served):
        run(["openssl", "verify", "-x509_strict", "-CAfile", "ca.crt", *words], cwd=cluster.pki)
    configuration = Configuration()
    load_kube_config(str(cluster.kubeconfig), cluster.name, configuration)
    assert configuration.host == cluster.api_server
    assert configuration.cert_file == str(cluster.pki / "admin.crt")


def test_registry_port_of_other_program_is_rejected(cluster, monkeypatch):
    monkeypatch.setattr(daemons, "start", None)
    with socket.create_server(("127.0.0.1", 0)) as other_program:
        monkeypatch.setattr(cluster, "registry_port", other_program.getsockname()[1])
        with pytest.raises(CommandError, match=r"port \d+ is taken"):
            registry.start(cluster)


def test_nodes_mount_nfs_from_folder_with_spaces(cluster, install, monkeypatch):
    folder = install("python", "echo $*", accepts=[r"-m local.nfs --log=\S+ server:/ /mnt"]).parent
    monkeypatch.setattr(sys, "executable", str(folder.rename(folder.with_name("my projects")) / "python"))
    mount = node._program_folder(cluster, cluster.nodes[0]) / "mount"
    assert run([mount, "-t", "nfs", "server:/", "/mnt"]).endswith(" server:/ /mnt\n")
    with pytest.raises(CommandError, match="exit code 1"):
        run([mount.with_name("systemd-run"), "--scope", "true"])
