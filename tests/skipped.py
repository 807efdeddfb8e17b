"""List the tests that the last runs skipped, with the reasons. Its arguments are `make` targets, such as `unit`."""

import argparse
import re
import sys
from collections import Counter
from pathlib import Path
from xml.etree import ElementTree

# The folder in which pytest writes a report for each `make` target.
REPORTS = Path(".pytest_cache")

# The reasons for which CI may skip a test.
ALLOWED_IN_CI = (
    r"the time limit of \S+ minutes is over.*",
    r"`make pictures` takes them",
    r"Python has Zstandard itself",
    r"there is no Go on PATH.*",  # the test needs a Go that this project did not download
)


def skip_reasons(targets):
    """Return how many tests were skipped for each reason."""
    reports = [ElementTree.parse(REPORTS / f"{target}.xml") for target in targets]
    return Counter(skipped.get("message") for report in reports for skipped in report.iter("skipped"))


def main(words):
    parser = argparse.ArgumentParser(prog="python -m tests.skipped", description=__doc__)
    parser.add_argument("targets", nargs="+")
    parser.add_argument("--ci", action="store_true", help="fail if a test was skipped for a reason that CI forbids")
    arguments = parser.parse_args(words)
    reasons = skip_reasons(arguments.targets)
    print("Skipped tests:" if reasons else "No test was skipped.")
    for reason, count in reasons.most_common():
        print(f"{count:5}  {reason}")
    forbidden = [reason for reason in reasons if not re.fullmatch("|".join(ALLOWED_IN_CI), reason)]
    if arguments.ci and forbidden:
        sys.exit(f"error: CI must not skip tests for these reasons (see tests/skipped.py): {'; '.join(forbidden)}")


if __name__ == "__main__":
    main(sys.argv[1:])
