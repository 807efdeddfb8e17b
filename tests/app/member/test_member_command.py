"""The command-line flags of etcd and etcdutl, especially the TLS flags."""

from pathlib import Path

from member import command
from member.command import FirstMember
from member.settings import MemberSettings
from service.environment import parse_environment
from tests.app.environments import MEMBER


def test_member_with_identity_requires_tls_everywhere(identities):
    folder = identities.make("root").folder
    arguments = command.for_member(
        parse_environment(MemberSettings, MEMBER | {"TLS_DIR": str(folder)}), existing_cluster=[0, 12]
    )
    assert "--initial-cluster=etcd0=https://etcd0:2380,etcd12=https://etcd12:2380" in arguments
    assert "--advertise-client-urls=https://etcd12:2379" in arguments
    assert arguments[-12:] == [
        f"--cert-file={folder}/tls.crt",
        f"--key-file={folder}/tls.key",
        f"--trusted-ca-file={folder}/ca.crt",
        "--client-cert-auth=true",
        "--enable-grpc-gateway=false",
        "--tls-min-version=TLS1.3",
        f"--peer-cert-file={folder}/tls.crt",
        f"--peer-key-file={folder}/tls.key",
        f"--peer-trusted-ca-file={folder}/ca.crt",
        "--peer-client-cert-auth=true",
        "--peer-cert-allowed-cn=root,controller",
        "--peer-skip-client-san-verification=true",
    ]


def test_quota_limits_database_size():
    member = parse_environment(MemberSettings, MEMBER | {"QUOTA": "1000000"})
    assert "--quota-backend-bytes=1000000" in command.for_member(member)


def test_hash_check_interval_is_passed_to_etcd():
    member = parse_environment(MemberSettings, MEMBER | {"HASH_CHECK_INTERVAL": "269"})
    assert "--compact-hash-check-time=269s" in command.for_member(member)


def test_restore_marks_older_revisions_as_compacted():
    arguments = command.restore(
        Path("/file"), Path("/data.new"), FirstMember("etcd1", "http://etcd1:2380", "token-1"), 7
    )
    assert arguments[-2:] == ["--bump-revision=7", "--mark-compacted"]


def test_standalone_etcd_listens_on_localhost_only(identities):
    first_member = FirstMember("etcd1", "http://etcd1:2380", "token-1")
    arguments = command.standalone(Path("/data.new"), first_member, 12379, identities.make("root"))
    assert "--listen-client-urls=https://127.0.0.1:12379" in arguments
    assert "--listen-peer-urls=http://127.0.0.1:0" in arguments
    assert "--client-cert-auth=true" in arguments
