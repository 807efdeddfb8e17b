"""Links between pages lead to existing files, headings and pictures."""

import re

import pytest

from tests.docs.pages import PAGES, ROOT, leads_somewhere

_LINK = re.compile(r"\]\(([^)\s]+)\)")
_CODE = re.compile(r"^```.*?^```$|`[^`\n]+`", re.MULTILINE | re.DOTALL)


def test_links_lead_to_existing_headings():
    all_links = [(page, link) for page in PAGES for link in links(page.read_text())]
    assert [(page.name, link) for page, link in all_links if not leads_somewhere(page, link)] == []


@pytest.mark.parametrize("link", ["gone.md", "README.md#no-such-heading", "#no-such-heading"])
def test_broken_link_is_found(link):
    assert not leads_somewhere(ROOT / "README.md", link)


def test_readme_links_every_page():
    linked = {(ROOT / link.partition("#")[0]).resolve() for link in links((ROOT / "README.md").read_text())}
    assert {page.resolve() for page in (ROOT / "docs").glob("*.md")} <= linked


def links(text):
    """Return the targets of a page's links, except for external URLs."""
    return [link for link in _LINK.findall(_CODE.sub("", text)) if "://" not in link]
