"""The procedure in docs/operations.md for moving the members to other volumes."""

import pytest

from cli import replace_member
from ha_counter.errors import CommandError
from ha_counter.kube.objects import volume_claims
from ops.engine.builtin_engine import BuiltinEngine


def claims(stack):
    """Return the sizes of the members' claims, by their UIDs."""
    return {
        claim["metadata"]["uid"]: claim["spec"]["resources"]["requests"]["storage"]
        for claim in volume_claims(stack.kube, stack.namespace)
    }


@pytest.mark.long
def test_members_get_larger_volumes_one_by_one(stack, request, monkeypatch):
    monkeypatch.setattr("cli.deployed.cluster_record.controller_status", lambda *_: members.controller.status)
    old_claims = claims(stack)
    with pytest.raises(CommandError, match="etcdStorage is '4Gi': it must stay '1Gi'"):
        stack.up(etcdStorage="4Gi")

    BuiltinEngine(stack.target().config).down()
    stack.up(etcdStorage="4Gi")
    assert claims(stack) == old_claims

    members = request.getfixturevalue("members")  # not earlier, because `down` deletes the controller's account
    for member in range(3):
        replace_member.replace(stack.target().deployment, member, yes=True)

    assert [*claims(stack).values()] == ["4Gi"] * 3
    assert members.quorums_lost == []
