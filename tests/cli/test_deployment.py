"""Selecting the deployment to act on. tests/real_programs/test_kubectl.py compares kubeconfig handling with kubectl."""

import shutil
from dataclasses import replace

import pytest

from cli.deployment import find_deployment
from controller.record import ManualRequest, RequestKind
from ha_counter.errors import CommandError
from ha_counter.kube import kubeconfig
from ha_counter.kube.objects import PART_OF, members_config, stateful_set
from tests.api_server import eks_server, write_kubeconfig
from tests.app.fake_http_server import json_answer
from tests.cli.deployed.fake_deployment import NAMESPACE


def add_deployment(kube, namespace):
    members = stateful_set(namespace)
    members["metadata"]["labels"] = {"app.kubernetes.io/name": "etcd", **PART_OF}
    kube.put(members)
    kube.put(members_config(namespace))


def test_only_deployment_is_found_and_named(run, kube, capsys):
    assert run("replace-member", "etcd-2", "--yes") == 0
    assert kube.manual_requests == [ManualRequest("", RequestKind.REPLACE, member=2)]
    assert capsys.readouterr().err.startswith(f"in namespace {NAMESPACE} of context prod\n")


def test_one_of_several_deployments_must_be_named(run, kube, capsys):
    add_deployment(kube, "tickets")

    assert run("snapshot") == run("status", "-n", "tikets") == 1
    errors = capsys.readouterr().err
    assert f"several deployments: pass --namespace with {NAMESPACE} or tickets" in errors
    assert "no counter is deployed in namespace tikets of context prod" in errors


@pytest.mark.parametrize(
    "words",
    [f"replace-member 2 -n {NAMESPACE}", f"-n {NAMESPACE} replace-member 2", f"-n x replace-member 2 -n {NAMESPACE}"],
)
def test_flags_come_before_or_after_the_command(run, kube, words):
    add_deployment(kube, "tickets")

    assert run(*words.split(), "--yes") == 0


def test_context_namespace_is_used_if_deployed(kube):
    kube.context = replace(kube.context, namespace="tickets")
    assert find_deployment("", "", "").namespace == NAMESPACE
    add_deployment(kube, "tickets")
    assert find_deployment("", "", "").namespace == "tickets"
    assert find_deployment("", "", NAMESPACE).namespace == NAMESPACE


def test_missing_kubeconfig_and_context_are_named(tmp_path):
    file = write_kubeconfig(tmp_path, "http://127.0.0.1:1")

    with pytest.raises(CommandError, match=r"^there is no kubeconfig typo\.yaml$"):
        find_deployment("typo.yaml", "", "")
    with pytest.raises(CommandError, match=f"^{file} has no context 'tset'. Its contexts are: test$"):
        find_deployment(str(file), "tset", "")


def test_service_account_is_used_without_kubeconfig(tmp_path, monkeypatch):
    account = tmp_path / "account"
    account.mkdir()
    monkeypatch.setattr(kubeconfig, "SERVICE_ACCOUNT", account)
    with eks_server(tmp_path) as (server, ca_file):
        kinds = [{"kind": "ConfigMap", "name": "configmaps", "namespaced": True}]
        server.answers["GET /api/v1"] = json_answer({"resources": kinds})
        server.answers["GET /api/v1/namespaces/shop/configmaps/etcd-config"] = json_answer(members_config("shop"))
        shutil.copy(ca_file, account / "ca.crt")
        (account / "token").write_text("sesame")
        (account / "namespace").write_text("shop")
        monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
        monkeypatch.setenv("KUBERNETES_SERVICE_PORT", str(server.port))

        assert find_deployment("", "", "").location == "namespace shop of this pod's cluster"
        for named in (("typo.yaml", ""), ("", "prod")):
            with pytest.raises(CommandError, match="there is no kubeconfig"):
                find_deployment(*named, "")
        monkeypatch.setenv("KUBECONFIG", "typo.yaml")
        with pytest.raises(CommandError, match="there is no kubeconfig"):
            find_deployment("", "", "")
