"""The parser for docs/walk-through.md."""

from tests.docs.pages import ROOT
from tests.e2e.page import Command, sections

PAGE = (ROOT / "docs" / "walk-through.md").read_text()


def test_page_matches_its_own_output():
    for commands in sections(PAGE).values():
        for command in commands:
            assert command.missing_in("\n".join(command.seen)) == []


def test_absent_line_is_missing():
    command = Command("kubectl get pods", ["etcd-0   1/1   Running   0   2s", "etcd-0   1/1   Running   0   2s", "..."])
    assert command.missing_in("etcd-0 1/1 Running 2 (3m ago) 5m7s   more") == ["2 x etcd-0 1/1 Running RESTARTS AGE"]
    assert command.missing_in("etcd-0 0/1 Running 0 2s\netcd-0 1/1 Running 0 2s") != []


def test_other_number_of_members_is_missing():
    assert Command("curl", ['"content": "etcd members = 3"']).missing_in('"content": "etcd members = 2"') != []
    assert Command("curl", ['"content": "count value = 3"']).missing_in('"content": "count value = 17"') == []
