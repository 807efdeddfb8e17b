"""A fake `docker` CLI for the real kind to call. It runs no containers, and rejects unknown arguments.

Its files are in the folder $FAKE_DOCKER:
    containers/NAME: A container's cluster, role and state.
    admin.conf, api_port: The control plane node's kubeconfig, and the API server's port.
    interrupt: If this file exists, the fake simulates Ctrl-C while kind runs kubeadm.
    refused: The calls that this program does not know.
"""

import json
import os
import re
import signal
import sys
from pathlib import Path

FOLDER = Path(os.environ["FAKE_DOCKER"])
CONTAINERS = FOLDER / "containers"
CLUSTER_LABEL = "io.x-k8s.kind.cluster"

_RUN = re.compile(
    r"run --name (?P<name>\S+) --hostname (?P=name) --label io.x-k8s.kind.role=(?P<role>\S+)"
    rf"( --label {CLUSTER_LABEL}=(?P<cluster>\S+)| --(privileged|detach|tty)| --(restart|init|cgroupns|publish)=\S+"
    r"| (--security-opt|--tmpfs|--volume|--net|-e) \S+)+ kindest/node:\S+"
)
_EXEC = r"exec --privileged (-i )?\S+ "
_ADMIN = "--kubeconfig=/etc/kubernetes/admin.conf"

# The calls whose output is always the same, as regular expressions, each with its output.
_ANSWERS = {
    "-v": "Docker version 29.0.0",
    r"info --format \{\{json \.\}\}": '{"CgroupDriver": "systemd", "CgroupVersion": "2"}',
    r"info --format '\{\{json \.SecurityOptions\}\}'": "[]",
    r"info -f \{\{\.Driver\}\}": "overlayfs",
    r"info -f \{\{json \.DriverStatus \}\}": "[]",
    r"inspect --type=image kindest/node:\S+": "[{}]",
    r"inspect -f \{\{range \.NetworkSettings\.Networks\}\}\S+ \S+": "172.18.0.2,",
    r'inspect --format \{\{ index \.Config\.Labels "desktop\.docker\.io/ports/6443/tcp" \}\} \S+': "",
    r"network ls --filter=name=\^kind\$ --format=\{\{\.ID\}\}": "1234",
    r"logs -f \S+": "Reached target Multi-User System",
    _EXEC + "cat /kind/version": "v1.35.0",
    _EXEC + r"cat /kind/manifests/default-(cni|storage)\.yaml": "",
    _EXEC + r"(mkdir -p /kind|cp /dev/stdin /kind/kubeadm\.conf)": "",
    _EXEC + r"kubeadm join --config /kind/kubeadm\.conf --v=6": "",
    _EXEC + f"kubectl (create {_ADMIN}|{_ADMIN} apply) -f -": "",
}


def _containers() -> dict[str, dict[str, str]]:
    return {file.name: json.loads(file.read_text()) for file in sorted(CONTAINERS.iterdir())}


def _save(name: str, container: dict[str, str]) -> None:
    (FOLDER / name).write_text(json.dumps(container))
    (FOLDER / name).replace(CONTAINERS / name)  # kind runs several calls at once


def _answer(*words: str) -> list[str]:
    """Do what the arguments say, and return the lines to print."""
    call = " ".join(words)
    match words:
        case "ps", "-a", "--filter", label, "--format", "{{.Names}}" if label.startswith(f"label={CLUSTER_LABEL}="):
            return [name for name, each in _containers().items() if label.endswith(f"={each['cluster']}")]
        case _ if call == f'ps -a --filter label={CLUSTER_LABEL} --format {{{{.Label "{CLUSTER_LABEL}"}}}}':
            return [each["cluster"] for each in _containers().values()]
        case "inspect", "--format", '{{ index .Config.Labels "io.x-k8s.kind.role"}}', name:
            return [_containers()[name]["role"]]
        case "inspect", "--format", template, _ if '.NetworkSettings.Ports "6443/tcp"' in template:
            return [f"127.0.0.1\t{(FOLDER / 'api_port').read_text()}"]
        case "exec", "--privileged", _, "cat", "/etc/kubernetes/admin.conf":
            return [(FOLDER / "admin.conf").read_text()]
        case _ if re.fullmatch(_EXEC + "kubeadm init --config=/kind/kubeadm.conf --skip-token-print --v=6", call):
            if (FOLDER / "interrupt").exists():
                os.kill(os.getppid(), signal.SIGINT)
                sys.exit(128 + signal.SIGINT)
            return []
        case _ if options := _RUN.fullmatch(call):
            _save(options["name"], {"cluster": options["cluster"], "role": options["role"], "state": "running"})
            return []
        case "start", *names if names and {*names} <= _containers().keys():
            for name in names:
                _save(name, _containers()[name] | {"state": "running"})
            return names
        case "rm", "-f", "-v", *names if names and {*names} <= _containers().keys():
            (FOLDER / "session_of_rm").write_text(str(os.getsid(0)))
            for name in names:
                (CONTAINERS / name).unlink()
            return names
    for pattern, answer in _ANSWERS.items():
        if re.fullmatch(pattern, call):
            if "-i" in words:
                sys.stdin.read()
            return [answer]
    with (FOLDER / "refused").open("a") as refused:
        print(call, file=refused)
    sys.exit(f"the stand-in for docker does not know: {call}")


if __name__ == "__main__":
    for line in _answer(*sys.argv[1:]):
        print(line)
