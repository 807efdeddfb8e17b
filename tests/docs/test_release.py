"""Every file that names the release agrees with pyproject.toml."""

import re
import tomllib

import pytest

from tests.docs.pages import CHANGELOG, ROOT

RELEASE = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]


@pytest.mark.parametrize(
    ("file", "pattern"),
    [
        ("app/counter/__init__.py", r'^__version__ = "(.*?)"'),
        ("Dockerfile", r"^ARG RELEASE=(.*)$"),
        ("docs/upgrading.md", r"upgrades directly to (\S+)\. "),
        ("CHANGELOG.md", r"^## (\d\S*)"),  # the newest release, below "Unreleased"
    ],
)
def test_release_is_the_same_everywhere(file, pattern):
    match = re.search(pattern, (ROOT / file).read_text(), re.MULTILINE)

    assert match is not None
    assert match[1] == RELEASE


def test_earlier_releases_name_their_commits():
    """The upgrade tests take their releases from these lines."""
    changelog = CHANGELOG.read_text()

    assert set(re.findall(r"(?m)^## (\d\S+) .*\n\n(?!Commit `\w+`)", changelog)) <= {RELEASE}
