"""The settings of each program. The parsers for individual values are tested in tests/app/service/."""

from dataclasses import asdict
from pathlib import Path

import pytest

from backup import settings as backup
from controller import settings as controller
from counter import settings as counter
from etcd.endpoints import Endpoint, read_settings
from member.settings import MemberSettings
from service.environment import SettingsError, parse_environment
from tests.app.environments import BACKUP, CONTROLLER, COUNTER, MEMBER


def test_unset_variables_have_defaults():
    common = {"pod": "pod-1", "pod_ip": "10.201.1.7", "port": 8080, "metrics_port": 8082, "log_level": "info"}
    common["identity"] = None
    assert asdict(read_settings(backup.Settings, BACKUP)) == common | {
        "namespace": "",
        "etcd_endpoints": ({"host": "etcd0", "port": 2379, "identity": None},),
        "snapshots_dir": Path("/snapshots"),
        "scratch_dir": Path("/scratch"),
        "snapshot_interval": 300,
        "max_upload_bytes": 8 << 30,
        "offsite_region": "us-east-1",
        "offsite_read_only": False,
        "holds_after_loss": True,
        **{f"offsite_{name}": "" for name in ("url", "endpoint", "authority", "owner", "former_owner")},
        **{f"offsite_{name}": "" for name in ("namespace", "access_key_id", "secret_access_key")},
        **dict.fromkeys(("role_arn", "web_identity_token_file", "sts_url", "agent_url", "agent_token_file"), ""),
    }
    assert asdict(parse_environment(controller.Settings, CONTROLLER)) == common | {
        "namespace": "default",
        "backup_url": "",
        "first_record_uid": "",
    }
    settings = parse_environment(MemberSettings, MEMBER)
    assert (settings.number, settings.name, settings.quota, settings.backup_url) == (12, "etcd12", 0, "")
    settings = read_settings(counter.Settings, COUNTER)
    assert settings.etcd_endpoints == (Endpoint("etcd0", 2379), Endpoint("10.96.0.7", 2379), Endpoint("fd00::7", 2379))
    assert (settings.port, settings.peer_port, settings.metrics_port) == (8080, 8081, 8082)


def test_certificate_enables_tls(identities):
    identity = identities.make("backup")
    tls = {"TLS_DIR": str(identity.folder), "ETCD_ENDPOINTS": "https://etcd0:2379"}
    for settings in read_settings(backup.Settings, BACKUP | tls), read_settings(counter.Settings, COUNTER | tls):
        assert (settings.identity, settings.etcd_endpoints) == (identity, (Endpoint("etcd0", 2379, identity),))
    assert parse_environment(controller.Settings, CONTROLLER | tls).identity == identity
    assert parse_environment(MemberSettings, MEMBER | tls).identity == identity


@pytest.mark.parametrize(
    ("settings", "valid", "variable", "value"),
    [
        (backup.Settings, BACKUP, "SNAPSHOTS_DIR", "snapshots"),
        (backup.Settings, BACKUP, "SNAPSHOT_INTERVAL", "5m"),
        (backup.Settings, BACKUP, "SNAPSHOT_INTERVAL", "86401"),
        (backup.Settings, BACKUP, "OFFSITE_URL", "https://numbers/prod"),
        (backup.Settings, BACKUP, "OFFSITE_ENDPOINT", "http://garage:99999"),
        (backup.Settings, BACKUP, "OFFSITE_OWNER", "prod"),
        (backup.Settings, BACKUP, "OFFSITE_AUTHORITY", "ca.pem"),
        (backup.Settings, BACKUP, "OFFSITE_READ_ONLY", "yes"),
        (controller.Settings, CONTROLLER, "BACKUP_URL", "etcd-backup:8080"),
        *(
            (counter.Settings, COUNTER, "ETCD_ENDPOINTS", value)
            for value in ("", "etcd0:2379", "http://etcd0", "http://etcd0:0", "http://etcd0:x", "http://etcd0:2379,")
        ),
        (counter.Settings, COUNTER, "DATABASE_ROOM", "0"),
        (counter.Settings, COUNTER, "DATABASE_ROOM", "1Gi"),
        (counter.Settings, COUNTER, "KEY_RETENTION", "²"),  # str.isdigit accepts it, but int does not
        (MemberSettings, MEMBER, "MY_POD_NAME", "etcd-01"),
        (MemberSettings, MEMBER, "DATA_DIR", "data"),
        (MemberSettings, MEMBER, "QUOTA", "1Gi"),
    ],
)
def test_error_names_variable_value_and_rule(settings, valid, variable, value):
    with pytest.raises(SettingsError, match=f"{variable}='{value}' .*, but must be "):
        parse_environment(settings, valid | {variable: value})


@pytest.mark.parametrize("secret", ["", " ", "hidden\nvalue"])
def test_bucket_requires_keys_and_errors_hide_them(secret):
    bucket = {"OFFSITE_URL": "s3://numbers", "OFFSITE_OWNER": "a/b", "OFFSITE_ACCESS_KEY_ID": "id"}
    with pytest.raises(SettingsError, match="OFFSITE_SECRET_ACCESS_KEY is not set or invalid") as raised:
        parse_environment(backup.Settings, BACKUP | bucket | {"OFFSITE_SECRET_ACCESS_KEY": secret})
    assert "hidden" not in str(raised.value)
