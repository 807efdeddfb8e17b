"""The settings that say who reaches the counter, and who may use it."""

import hashlib
import json

import pytest

from counter.http.access import parse_clients, token_hash
from ha_counter.config.exposure import exposure_warnings
from ha_counter.config.parsing import add_defaults
from ha_counter.errors import CommandError
from tests.infra.component import REQUIRED, problems_of, run_with
from tests.infra.configs import config_run, dev_config
from tests.infra.program_run import DEPLOYMENT, SERVICE, readable_inputs, run_program

HASH = token_hash("s3cret")
SHOP = {"tokens": [HASH], "count": ["orders"]}
CONFIG_MAP = "kubernetes:core/v1:ConfigMap"


def pod_template(run):
    return run.find(DEPLOYMENT, "counter-deployment").inputs["spec"]["template"]


def clients_of_replica(run):
    """Return the value of COUNTER_CLIENTS, which must come from a ConfigMap that the pod can't start without."""
    [container] = pod_template(run)["spec"]["containers"]
    [variable] = [variable for variable in container["env"] if variable["name"] == "COUNTER_CLIENTS"]
    assert variable["valueFrom"] == {"configMapKeyRef": {"name": "counter-clients", "key": "clients"}}
    return run.find(CONFIG_MAP, "counter-clients").inputs["data"]["clients"]


def test_replica_gets_normalized_clients():
    shop = {"tokens": f" {HASH.upper()} ", "count": "tickets-*", "read": None}
    run = run_program({**dev_config(), "clients": json.dumps({"shop": shop})})

    client = parse_clients(clients_of_replica(run)).identify({"HTTP_AUTHORIZATION": "Bearer s3cret"})
    assert (client.name, "tickets-1" in client.countable, "t" in client.readable) == ("shop", True, False)
    assert pod_template(run)["spec"]["containers"][0]["args"] == ["--require-tokens"]
    assert HASH not in json.dumps(pod_template(run))
    assert pod_template(run) != pod_template(config_run("clients")), "other clients must replace the replicas"


def test_replica_reads_config_map_without_clients():
    assert clients_of_replica(config_run("dev")) == ""


def test_secret_clients_and_their_hash_stay_secret(tmp_path):
    run = run_with(f'HaCounter("mine", {{**ARGS, "clients": pulumi.Output.secret({ {"shop": SHOP} })}})', tmp_path)

    assert readable_inputs(run.find(CONFIG_MAP, "counter-clients"))["data"] == "[secret]"
    assert readable_inputs(run.find(DEPLOYMENT, "counter-deployment"))["spec"] == "[secret]"


@pytest.mark.parametrize(
    ("clients", "problem"),
    [
        ({}, "clients is empty"),
        ("", "clients is empty"),
        ("s3cret", "clients is not a map"),
        ([SHOP], "clients is not a map"),
        ({"shop": "s3cret"}, "clients.shop is not a map"),
        ({"shop": None}, "clients.shop is not a map"),
        ({"the shop": SHOP}, "clients has a client 'the shop'"),
        ({"shop": {**SHOP, "tokens": []}}, "clients.shop.tokens is not set"),
        ({"shop": {**SHOP, "tokens": [HASH, "s3cret"]}}, "clients.shop.tokens[1] is not a hash"),
        ({"shop": {**SHOP, "tokens": [{"sha256": "s3cret"}]}}, "clients.shop.tokens[0] is not a hash"),
        ({"shop": {**SHOP, "tokens": [HASH.removeprefix("sha256:")]}}, "clients.shop.tokens[0] is not a hash"),
        ({"shop": {**SHOP, "tokens": [token_hash("")]}}, "clients.shop.tokens[0] is the hash of an empty string"),
        ({"shop": {**SHOP, "tokens": [token_hash("\n")]}}, "clients.shop.tokens[0] is the hash of an empty string"),
        ({"shop": SHOP, "bar": SHOP}, "clients.bar.tokens[0] is also a token of shop"),
        ({"shop": {**SHOP, "s3cret": None}}, "clients.shop has an unknown key"),
        ({"shop": {"tokens": [HASH]}}, "clients.shop has no permissions"),
        ({"shop": {**SHOP, "read": ["a", "*-2026"]}}, "clients.shop.read[1] is '*-2026'"),
        ({"shop": {**SHOP, "count": "orders, tickets"}}, "clients.shop.count[0] is 'orders, tickets'"),
        ({"shop": {**SHOP, "count": [7]}}, "clients.shop.count[0] is not a string"),
    ],
)
def test_mistake_is_named_without_quoting_tokens(clients, problem):
    [reported] = problems_of(clients=clients)

    assert reported.startswith(problem)
    assert "s3cret" not in reported
    assert hashlib.sha256(b"s3cret").hexdigest() not in reported


def test_client_and_other_mistakes_are_reported_together():
    clients = {"a": {**SHOP, "tokens": ["s3cret"]}, "b": {"tokens": [HASH]}}

    with pytest.raises(CommandError) as error:
        run_program({**dev_config(), "clients": json.dumps(clients), "nodePort": "80"})

    keys = [line.split()[0] for line in str(error.value).splitlines()[1:]]
    assert keys == ["clients.a.tokens[0]", "clients.b", "nodePort"]


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({}, []),
        ({"etcd_tls": False}, []),
        ({"service_type": "LoadBalancer"}, ["LoadBalancer"]),
        ({"clients": {"shop": SHOP}, "service_type": "LoadBalancer", "snapshot_volume": "claim"}, []),
        ({"clients": {"shop": SHOP}, "node_networks": "10.0.0.0/24"}, []),
        ({"clients": {"shop": SHOP}, "node_networks": "10.0.0.0/24,0.0.0.0/0"}, ["NFS"]),
        ({"clients": {"shop": SHOP}, "etcd_tls": False}, ["etcdTls"]),
    ],
)
def test_access_without_token_causes_warnings(changes, words):
    warnings = list(exposure_warnings(add_defaults({**REQUIRED, **changes})))

    assert len(warnings) == len(words)
    assert all(word in warning for word, warning in zip(words, warnings, strict=True))


def test_program_prints_warnings(capfd):
    run_program({**dev_config(), "serviceType": "LoadBalancer"})

    assert "warning: a LoadBalancer is usually public" in capfd.readouterr().err


@pytest.mark.parametrize(("config", "node_port"), [("dev", 30180), ("load-balancer", 30180), ("cluster-ip", 0)])
def test_outputs_have_url_and_node_port(config, node_port):
    outputs = config_run(config).outputs

    assert (outputs["url"], outputs["nodeport"]) == ("http://svc-counter.ha-counter.svc:8080", node_port)


def test_service_annotations_are_strings():
    annotations = config_run("load-balancer").find(SERVICE, "svc-counter").inputs["metadata"]["annotations"]

    assert annotations.items() >= {"example.com/internal": "true", "example.com/timeout": "60"}.items()
