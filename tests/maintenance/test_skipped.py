import subprocess
import sys

import pytest

from tests import skipped

TESTS = """
import pytest

@pytest.mark.parametrize("number", [1, 2])
def test_skipped(number):
    pytest.skip({reason!r})

def test_passed():
    pass
"""


@pytest.fixture
def run_tests(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run_tests(target, reason):
        (tmp_path / "test_example.py").write_text(TESTS.format(reason=reason))
        subprocess.run([sys.executable, "-m", "pytest", f"--junitxml={skipped.REPORTS}/{target}.xml"], check=True)

    return run_tests


def test_ci_accepts_only_listed_reasons(run_tests, capsys):
    run_tests("unit", "this needs root")
    run_tests("e2e", "`make pictures` takes them")

    skipped.main(["unit", "e2e"])
    assert capsys.readouterr().out == "Skipped tests:\n    2  this needs root\n    2  `make pictures` takes them\n"

    skipped.main(["--ci", "e2e"])
    with pytest.raises(SystemExit, match=r"CI must not skip.*: this needs root$"):
        skipped.main(["--ci", "unit", "e2e"])
