"""The procedure in docs/operations.md for moving the members to another StorageClass."""

import pytest

from cli import replace_member
from ha_counter.errors import CommandError
from ha_counter.kube.objects import volume_claims
from ops.engine.builtin_engine import BuiltinEngine


def claims(stack):
    """Return the classes of the members' claims, by their UIDs."""
    return {
        claim["metadata"]["uid"]: claim["spec"]["storageClassName"]
        for claim in volume_claims(stack.kube, stack.namespace)
    }


@pytest.mark.long
def test_members_get_other_volumes_one_by_one(stack, request, monkeypatch):
    monkeypatch.setattr("cli.deployed.cluster_record.controller_status", lambda *_: members.controller.status)
    old_claims = claims(stack)
    renamed = "sed 's/name: disks/name: fast/; /default-class/d'"
    stack.shell(f"kubectl get storageclass/disks --output yaml | {renamed} | kubectl create -f -")
    with pytest.raises(CommandError, match="etcdStorageClass is 'fast': it must stay ''"):
        stack.up(etcdStorageClass="fast")

    BuiltinEngine(stack.target().config).down()
    stack.up(etcdStorageClass="fast")
    assert claims(stack) == old_claims

    members = request.getfixturevalue("members")  # not earlier, because `down` deletes the controller's account
    for member in range(3):
        replace_member.replace(stack.target().deployment, member, yes=True)

    assert [*claims(stack).values()] == ["fast"] * 3
    assert members.quorums_lost == []
