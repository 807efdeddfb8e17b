import subprocess
import sys

import pytest

from ha_counter.errors import CommandError
from local.machine import packages


def test_packages_are_installed_without_their_services(install, tmp_path, monkeypatch):
    calls = tmp_path / "calls"
    programs = {
        "apt-get": "",
        "systemctl": "",
        "dpkg": "echo /lib/systemd/system/docker.service; echo /usr/sbin/dockerd",
    }
    accepted = {
        "apt-get": ["update", "install --yes --no-install-recommends --option=DPkg::Lock::Timeout=600 docker.io"],
        "systemctl": ["disable docker.service"],
        "dpkg": ["--configure -a", "--listfiles docker.io"],
    }
    for name, script in programs.items():
        folder = install(name, f'echo "{name} $SYSTEMD_OFFLINE $*" >> {calls}\n{script}', accepts=accepted[name]).parent
    (folder / "sh").symlink_to("/bin/sh")
    monkeypatch.setenv("PATH", str(folder))

    packages.install([])
    assert not calls.exists()

    packages.install(["docker.io"])
    assert calls.read_text().splitlines() == [
        "dpkg 1 --configure -a",
        "apt-get 1 update",
        "apt-get 1 install --yes --no-install-recommends --option=DPkg::Lock::Timeout=600 docker.io",
        "dpkg  --listfiles docker.io",
        "systemctl 1 disable docker.service",
    ]

    assert packages.missing({"dockerd": "docker.io"}) == ["docker.io"]
    install("dockerd", accepts=())
    assert packages.missing({"dockerd": "docker.io"}) == []
    install("apt-get", "exit 1", accepts=accepted["apt-get"])
    with pytest.raises(CommandError):
        packages.install(["docker.io"])
    assert packages.missing({"dockerd": "docker.io"}) == ["docker.io"], "it is there, but half installed"

    (folder / "apt-get").unlink()
    with pytest.raises(CommandError, match=r"missing: docker\.io; there is no apt-get here"):
        packages.install(["docker.io"])


def test_programs_for_root_are_found_after_su():
    code = "import local, os; print(os.environ['PATH'])"
    process = subprocess.run(
        [sys.executable, "-c", code], env={"PATH": "/usr/bin:/bin"}, capture_output=True, text=True
    )
    assert process.stdout == "/usr/bin:/bin:/usr/sbin:/sbin\n", process.stderr
