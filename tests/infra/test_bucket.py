"""The bucket settings, and how they are passed to the backup service."""

import json
from base64 import b64decode

import pulumi
import pytest
from pulumi.runtime.rpc import unwrap_rpc_secret

from ha_counter.config.bucket import REHEARSAL_NOTICE, parse_endpoint
from ha_counter.config.parsing import add_defaults
from ha_counter.config.settings import config_key
from ha_counter.errors import CommandError
from ha_counter.resources.network_policies import _bucket_egress
from tests.app.identities import Identities
from tests.infra.component import REQUIRED, problems_of, run_with
from tests.infra.configs import config_run, dev_config
from tests.infra.program_run import DEPLOYMENT, SECRET, readable_inputs, run_program

BUCKET = {"offsite_url": "s3://numbers/prod", "offsite_access_key_id": "me", "offsite_secret_access_key": "sesame"}
IDENTITY = {"offsite_url": "s3://numbers/prod", "offsite_service_account": "writer"}
GOVCLOUD_KEY = "arn:aws-us-gov:kms:us-gov-west-1:111122223333:key/mrk-0a1b2c3d"


@pytest.mark.parametrize(
    ("name", "typed", "meant"),
    [
        ("offsite_url", ' "S3://numbers/Prod/" ', "s3://numbers/Prod"),
        ("offsite_url", "s3://numbers/", "s3://numbers"),
        ("offsite_endpoint", "'https://s3.example.com/'", "https://s3.example.com"),
        ("offsite_endpoint", "http://[fd00::7]:3900", "http://[fd00::7]:3900"),
        ("offsite_secret_access_key", "ab+c/\n", "ab+c/"),
        ("offsite_encryption", "aes256 ", "AES256"),
        ("offsite_encryption", f"'{GOVCLOUD_KEY}'", GOVCLOUD_KEY),
        ("offsite_read_only", " True", True),
    ],
)
def test_pasted_values_are_normalized(name, typed, meant):
    assert add_defaults({**REQUIRED, **BUCKET, name: typed})[name] == meant


@pytest.mark.parametrize(
    ("changes", "beginnings"),
    [
        *(
            ({"offsite_url": url}, [f"offsiteUrl is {url!r}: it must be s3://BUCKET or"])
            for url in ("numbers", "s3://", "https://s3.example.com/numbers", "s3://host:9000/a", "s3://a/../b")
        ),
        *(
            ({"offsite_endpoint": url}, [f"offsiteEndpoint is {url!r}: it must be the URL at which pods reach"])
            for url in ("a.b", "https://a.b/numbers", "http://a:99999", "http://localhost:9000", "http://127.0.0.1")
        ),
        ({"offsite_url": "s3://me:sesame@numbers"}, ["offsiteUrl is invalid: "]),
        ({"offsite_endpoint": "https://me:sesame@a.b"}, ["offsiteEndpoint is invalid: "]),
        ({"offsite_secret_access_key": "open\nsesame"}, ["offsiteSecretAccessKey is invalid: "]),
        ({"offsite_former_owner": "prod"}, ["offsiteFormerOwner is 'prod': it must be PROJECT/STACK"]),
        ({"offsite_authority": "ca.pem"}, ["offsiteAuthority is 'ca.pem': it must be the certificate"]),
        ({"offsite_authority": "-----BEGIN PRIVATE KEY-----\nsesame"}, ["offsiteAuthority is invalid: "]),
        *(
            ({"offsite_encryption": text}, [f"offsiteEncryption is {text!r}: it must be AES256, aws:kms, a KMS key's"])
            for text in ("true", "alias/numbers", "arn:aws:iam::111122223333:role/numbers")
        ),
        ({"offsite_read_only": "yes"}, ["offsiteReadOnly is 'yes': it must be true or false"]),
        (
            {"offsite_read_only": True, "offsite_former_owner": "a/b"},
            ["offsiteFormerOwner is 'a/b': it must be empty, since offsiteReadOnly is 'true'"],
        ),
        (
            {"offsite_read_only": True, "snapshot_volume": "export", "snapshot_export": "nas:/prod"},
            ["snapshotVolume is 'export': it must be claim or server, since offsiteReadOnly is 'true'"],
        ),
        ({"offsite_url": ""}, ["offsiteUrl is not set"]),
        (
            {"offsite_access_key_id": "", "offsite_secret_access_key": " "},
            [
                "offsiteAccessKeyId is not set: it must be the ID of an access key for the bucket. On EKS",
                "offsiteSecretAccessKey is not set",
            ],
        ),
        ({"offsite_service_account": "shop/Writer"}, ["offsiteServiceAccount is 'shop/Writer': it must be the name"]),
        ({"offsite_service_account": "writer", "offsite_access_key_id": ""}, ["offsiteAccessKeyId is not set"]),
        ({"snapshot_volume": "none"}, ["snapshotVolume is 'none': it must be server or export or claim"]),
    ],
)
def test_mistakes_are_explained_without_quoting_secrets(changes, beginnings):
    problems = problems_of(**BUCKET | changes)

    assert [problem[: len(beginning)] for problem, beginning in zip(problems, beginnings, strict=True)] == beginnings
    assert "sesame" not in str(problems)


def test_rehearsal_is_announced_and_reaches_backup(tmp_path, monkeypatch):
    warnings, authority = [], Identities(tmp_path).make("root").authorities.read_text()
    monkeypatch.setattr(pulumi.log, "warn", lambda text, *_: warnings.append(text))
    bucket = {config_key(name): value for name, value in BUCKET.items()}

    run = run_program(dev_config() | bucket | {"offsiteReadOnly": "true", "offsiteAuthority": authority})

    [container] = run.find("kubernetes:apps/v1:Deployment", "etcd-backup").inputs["spec"]["template"]["spec"][
        "containers"
    ]
    variables = {each["name"]: each.get("value") for each in container["env"]}
    assert (variables["OFFSITE_READ_ONLY"], variables["OFFSITE_AUTHORITY"]) == ("true", authority.strip())
    assert warnings.count(REHEARSAL_NOTICE) == 1


def test_access_keys_are_only_in_secret():
    run = config_run("offsite")

    data = unwrap_rpc_secret(run.find(SECRET, "offsite").inputs["data"])
    encoded = [unwrap_rpc_secret(data[key]) for key in ("access-key-id", "secret-access-key")]
    assert [b64decode(text) for text in encoded] == [b"somebody", b"hunter2"]
    in_the_open = str([readable_inputs(resource) for resource in run.resources]) + str(run.outputs)
    assert [text for text in ("somebody", "hunter2", *encoded) if text in in_the_open] == []


def test_service_account_replaces_key_without_api_access():
    run = config_run("offsite-identity")

    pod = run.find(DEPLOYMENT, "etcd-backup").inputs["spec"]["template"]["spec"]
    variables = [each["name"] for each in pod["containers"][0]["env"] if each["name"].startswith(("OFFSITE", "AWS"))]
    assert (pod["serviceAccountName"], pod["automountServiceAccountToken"]) == ("bucket-writer", False)
    assert variables == ["OFFSITE_URL", "OFFSITE_OWNER", "OFFSITE_NAMESPACE"]
    assert pod["securityContext"]["fsGroup"] == pod["securityContext"]["runAsGroup"]  # makes EKS's token readable
    assert "offsite" not in [each.name for each in run.resources]


AGENT = [("169.254.170.23/32", 80), ("fd00:ec2::23/128", 80)]
HTTPS = [("0.0.0.0/0", 443), ("::/0", 443)]


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        (IDENTITY, [*HTTPS, *AGENT]),
        (IDENTITY | {"offsite_endpoint": "https://10.0.0.7"}, [("10.0.0.7/32", 443), *HTTPS, *AGENT]),
        (IDENTITY | BUCKET | {"offsite_endpoint": "https://10.0.0.7"}, [("10.0.0.7/32", 443)]),
    ],
    ids=["Amazon S3", "address", "access key"],
)
def test_identity_opens_only_sts_and_agent(settings, expected):
    run = run_program(dev_config() | {config_key(name): value for name, value in settings.items()})

    rules = run.find("kubernetes:networking.k8s.io/v1:NetworkPolicy", "backup").inputs["spec"]["egress"]
    blocks = [(peer["ipBlock"], rule["ports"]) for rule in rules for peer in rule.get("to", []) if "ipBlock" in peer]
    assert [(block["cidr"], port["port"]) for block, ports in blocks for port in ports] == expected
    assert all("169.254.0.0/16" in block["except"] for block, _ in blocks if block["cidr"] == "0.0.0.0/0")


@pytest.mark.parametrize("bucket", [BUCKET, IDENTITY], ids=["access key", "ServiceAccount"])
def test_bucket_outputs_create_same_resources_as_values(tmp_path, bucket):
    plain = {**bucket, "offsite_endpoint": "http://10.0.0.7:3900/", "offsite_region": "garage"}
    outputs = f"{{key: pulumi.Output.from_input(value) for key, value in {plain}.items()}}"

    made = [
        {each.urn: each.inputs for each in run_with(f'HaCounter("mine", ARGS | {args})', tmp_path).resources}
        for args in (plain, outputs)
    ]

    assert made[0] == made[1]
    assert "10.0.0.7/32" in json.dumps(made[1])


@pytest.mark.parametrize(
    ("args", "message"),
    [
        ('{"offsite_url": pulumi.Output.from_input("s3://numbers")}', "offsiteAccessKeyId is not set"),
        (f'{BUCKET} | {{"offsite_access_key_id": pulumi.Output.secret("")}}', "offsiteAccessKeyId is an Output with"),
        (f'{IDENTITY} | {{"offsite_service_account": pulumi.Output.from_input("")}}', "offsiteServiceAccount is an"),
    ],
)
def test_credentials_are_required_with_outputs(tmp_path, args, message):
    with pytest.raises(CommandError, match=message):
        run_with(f'HaCounter("mine", ARGS | {args})', tmp_path)


def test_rehearsal_on_export_is_refused_with_outputs(tmp_path):
    plain = BUCKET | {"snapshot_volume": "export", "snapshot_export": "nas:/prod"}
    with pytest.raises(CommandError, match="a rehearsal must not write to production's volume"):
        run_with(
            f'HaCounter("mine", ARGS | {plain} | {{"offsite_read_only": pulumi.Output.from_input(True)}})', tmp_path
        )


def destinations(endpoint):
    """Return the networks, ports and namespaces that the backup service may connect to for an endpoint."""

    def describe(peer, ports):
        if peer.ip_block:
            return f"{peer.ip_block.cidr} port {ports[0].port}"
        assert ports is None
        return next(iter(peer.namespace_selector.match_labels.values())) if peer.namespace_selector else "own namespace"

    return [describe(peer, rule.ports) for rule in _bucket_egress(parse_endpoint(endpoint)) for peer in rule.to]


@pytest.mark.parametrize(
    ("endpoint", "expected"),
    [
        ("", ["0.0.0.0/0 port 443", "::/0 port 443"]),
        ("http://s3.example.com", ["0.0.0.0/0 port 80", "::/0 port 80"]),
        ("http://10.0.0.7:3900", ["10.0.0.7/32 port 3900"]),
        ("https://[fd00::7]", ["fd00::7/128 port 443"]),
        ("http://garage:3900", ["own namespace"]),
        ("http://garage.storage.svc", ["storage"]),
        ("http://garage.storage.svc.cluster.local:3900", ["storage"]),
        ("http://garage.storage:3900", ["0.0.0.0/0 port 3900", "::/0 port 3900", "storage"]),
    ],
)
def test_backup_reaches_only_the_bucket_server(endpoint, expected):
    assert destinations(endpoint) == expected


def test_outputs_say_that_destroy_keeps_bucket():
    assert config_run("offsite").outputs["bucket"] == "s3://numbers/prod (destroy leaves it as it is)"
