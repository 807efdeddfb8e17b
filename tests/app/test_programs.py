"""Each program, run as a process without etcd and Kubernetes."""

import os
import signal
import socket
import subprocess
import sys
from contextlib import ExitStack

import pytest
import requests

from tests.app.environments import BACKUP, CONTROLLER, COUNTER, MEMBER


def start(*command, **variables):
    return subprocess.Popen(
        [sys.executable, *command],
        env={"PATH": os.environ["PATH"], "PYTHONUNBUFFERED": "1"} | variables,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def read_until(process, text):
    log = ""
    while text not in log:
        assert process.poll() is None, log
        log += process.stdout.readline()
    return log


def get(port, path):
    return requests.get(f"http://127.0.0.1:{port}/{path}", timeout=60)


@pytest.mark.parametrize("program", ["backup", "controller", "counter", "member"])
def test_help_and_errors_name_environment_variables(program):
    output, _ = start("-m", program, "--help").communicate(timeout=60)
    assert "MY_POD_NAME" in output
    process = start("-m", program, TLS_DIR="/nowhere")
    output, _ = process.communicate(timeout=60)
    assert process.returncode == 2
    assert "MY_POD_NAME is not set" in output
    assert "TLS_DIR='/nowhere' can't be read" in output
    assert "Traceback" not in output


def test_controller_without_service_account_exits():
    process = start("-m", "controller", **CONTROLLER)
    output, _ = process.communicate(timeout=60)
    assert (process.returncode, output.partition(": ")[0]) == (1, "the pod has no Kubernetes service account")


@pytest.mark.usefixtures("no_aws")
def test_backup_without_bucket_credentials_exits():
    loopback = {name: url for name, url in os.environ.items() if name.startswith("AWS_")}
    bucket = {"OFFSITE_URL": "s3://numbers", "OFFSITE_OWNER": "a/b", "OFFSITE_ENDPOINT": "http://127.0.0.1:1"}
    process = start("-m", "backup", **BACKUP, **bucket, **loopback)
    output, _ = process.communicate(timeout=60)
    assert process.returncode == 2
    assert "no workload identity was injected" in output.splitlines()[-1]


def test_backup_serves_without_etcd(tmp_path, unused_ports):
    port, metrics_port, etcd = map(str, unused_ports)
    folders = {"SNAPSHOTS_DIR": str(tmp_path), "SCRATCH_DIR": str(tmp_path)}
    address = {"MY_POD_IP": "127.0.0.1", "ETCD_ENDPOINTS": f"http://127.0.0.1:{etcd}"}
    variables = BACKUP | folders | address | {"PORT": port, "METRICS_PORT": metrics_port}
    with start("-m", "backup", **variables) as process:
        try:
            output = ""
            while "journal: none yet" not in output:  # until the backup service has read its volume
                assert process.poll() is None, process.stdout.read()
                output, _ = start("-m", "backup", "snapshots", **variables).communicate(timeout=60)
            assert get(metrics_port, "status").json()["snapshot_age"] is None
            process.send_signal(signal.SIGTERM)
            assert process.wait(timeout=60) == 0
        finally:
            process.kill()


@pytest.fixture
def replica(unused_ports):
    """The environment of a replica whose etcd does not answer."""
    ports = dict(zip(["PORT", "PEER_PORT", "METRICS_PORT"], map(str, unused_ports), strict=True))
    return COUNTER | ports | {"ETCD_ENDPOINTS": "http://127.0.0.1:1", "MY_POD_IP": "127.0.0.1"}


@pytest.mark.parametrize(
    "clients",
    [
        "s3cret",
        "{}",
        '{"shop": {"tokens": ["s3cret"], "count": ["*"], "read": []}}',
        '{"shop": {"tokens": ["sha256:%s"], "count": "orders*", "read": []}}' % ("0" * 64),
    ],
)
def test_replica_with_unreadable_clients_does_not_start(replica, clients):
    process = start("-m", "counter", **replica, COUNTER_CLIENTS=clients)
    output, _ = process.communicate(timeout=60)
    assert process.returncode == 2
    assert "COUNTER_CLIENTS " in output
    assert "s3cret" not in output


def test_revision_with_tokens_starts_without_clients(replica):
    program = "from counter import __main__ as main; main._serve = lambda _, clients: print(clients); main.main()"
    output, _ = start("-c", program, "--require-tokens", **replica, COUNTER_CLIENTS="").communicate(timeout=60)
    assert output == "Clients(by_hash=None)\n"


def test_failed_thread_ends_process(replica):
    program = """
import threading
from counter import __main__ as main

def fail():
    raise RuntimeError("for a reason")

def serve(*_):
    threading.Thread(target=fail, name="commit").start()
    threading.Event().wait()

main.serve = serve
main.main()
"""
    process = start("-c", program, **replica)
    output, _ = process.communicate(timeout=60)
    assert process.returncode == 1
    assert "'commit' failed" in output
    assert "for a reason" in output


def test_replica_out_of_files_pauses_and_recovers(replica):
    program = """
import resource, socket
from counter import __main__ as main

def accept(listener, accept=socket.socket.accept):
    print("attempt to accept")
    return accept(listener)

socket.socket.accept = accept
main.raise_open_file_limit = lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (60, 60))
main.main()
"""
    with start("-c", program, **replica) as process, ExitStack() as stack:
        stack.callback(process.kill)
        log = read_until(process, "serving on port")
        for _ in range(70):
            stack.enter_context(socket.create_connection(("127.0.0.1", replica["PORT"])))
        log += read_until(process, f"can't accept connections on port {replica['PORT']}: Too many open files")
        for port in (replica["METRICS_PORT"], replica["PEER_PORT"]):
            stack.enter_context(socket.create_connection(("127.0.0.1", port)))
        assert get(replica["PORT"], "static").ok, "the idle connections make way"
        assert get(replica["METRICS_PORT"], "livez").ok
        process.kill()
        log += process.stdout.read()
    assert log.count("attempt to accept") < 300


def test_replica_starts_and_stops_without_etcd(replica):
    program = """
import sys
from functools import partial
from counter import __main__ as main

main.Replica = partial(main.Replica, timeout=0.3)  # seconds after which clients get an error
sys.exit(main.main())
"""
    with start("-c", program, **replica) as process:
        try:
            log = read_until(process, "serving on port")
            port, metrics_port = replica["PORT"], replica["METRICS_PORT"]
            assert get(port, "static").status_code == 200
            answer = get(port, "increment")
            assert (answer.status_code, answer.json()["outcome"]) == (503, "not_counted")
            assert get(port, "healthz").status_code == 503
            assert [get(metrics_port, path).status_code for path in ("livez", "healthz")] == [200, 503]
            assert [get(port, path).status_code for path in ("livez", "metrics", "version")] == [404] * 3
            process.send_signal(signal.SIGTERM)
            process.send_signal(signal.SIGINT)  # the second signal ends the drain time
            log += process.stdout.read()
            assert process.wait(timeout=60) == 0
        finally:
            process.kill()
    assert log.count("etcd does not answer") == 1
    assert "Traceback" not in log


def test_waiting_member_exits_on_sigterm(tmp_path, unused_ports, install):
    install("etcd", "echo etcd Version: 3.7.3", accepts=["--version"])
    variables = MEMBER | {"CONTROLLER_URL": f"http://127.0.0.1:{unused_ports[0]}", "DATA_DIR": f"{tmp_path}/data"}
    with start("-m", "member", **variables) as process:
        try:
            assert process.stdout.readline().startswith("etcd is not started yet: no answer from ")
            process.send_signal(signal.SIGTERM)
            assert process.wait(timeout=60) == 0, "the first process of a container has no other handler"
        finally:
            process.kill()


def test_unusable_data_dir_is_one_message(tmp_path):
    (tmp_path / "file").touch()
    process = start("-m", "member", **MEMBER | {"DATA_DIR": f"{tmp_path}/file/data"})
    output, _ = process.communicate(timeout=60)
    assert process.returncode == 1
    assert output.startswith("etcd can't be started: ")
    assert output.count("\n") == 1


@pytest.mark.parametrize("program", ["member", "backup"])
def test_inaccessible_volume_names_user_and_fs_group(tmp_path, unused_ports, program):
    volume, user = tmp_path / "volume", os.geteuid() or 65532
    volume.mkdir(mode=0)
    port, metrics_port, etcd = map(str, unused_ports)
    folders = {"DATA_DIR": f"{volume}/data", "SNAPSHOTS_DIR": str(volume), "SCRATCH_DIR": "/"}
    address = {"MY_POD_IP": "127.0.0.1", "ETCD_ENDPOINTS": f"http://127.0.0.1:{etcd}"}
    variables = BACKUP | MEMBER | folders | address | {"PORT": port, "METRICS_PORT": metrics_port}
    # Import the lazily loaded modules first, too, because the user may lack permission to read Python or the checkout.
    imports = f"import encodings.idna, glob, grpc._channel, os; from {program}.__main__ import main"
    script = f"{imports}; os.setuid({user}); main()"
    with start("-c", script, **variables) as process:
        try:
            message = next(line for line in process.stdout if "Permission denied" in line)
        finally:
            process.kill()
    assert f"User {user} must be able to write" in message
    assert "fsGroup" in message
