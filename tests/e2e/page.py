"""A parser for docs/walk-through.md, which extracts the commands and their expected output."""

import re
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass

# Parts of lines that differ from run to run, and their replacements.
_VARIABLE_PARTS: list[tuple[re.Pattern[str], str | Callable[[re.Match[str]], str]]] = [
    (re.compile(r"\b(counter-deployment|etcd-backup|etcd-controller)-[a-z0-9]+-[a-z0-9]{5}\b"), r"\1-POD"),
    # Only the newest snapshot has a journal after it, and the next snapshot may be taken at any time.
    (
        re.compile(r"\bsnapshot-E\S+(.*?)(complete to.*)?$"),
        lambda match: "SNAPSHOT" + re.sub(r"[\d.]+", "NUMBER", match[1]),
    ),
    (re.compile(r"\S+T\S+Z\b"), "TIME"),
    (re.compile(r"\bnode\d\b"), "NODE"),
    (re.compile(r"\b10\.\d+\.\d+\.\d+\b"), "ADDRESS"),
    (re.compile(r"\b\d+( \(\S+ ago\))? +(\d+[dhms])+(?= |$)"), "RESTARTS AGE"),
    (re.compile(r"(count value =|\"value\":|Requests/sec:)\s+[\d.]+"), r"\1 NUMBER"),
    (re.compile(r"^\s*\d+ (?=counter)"), "TIMES "),
    (re.compile(r"^https://etcd\d:2379$"), "MEMBER"),
]


@dataclass(frozen=True)
class Command:
    """A command, and the lines that follow it on the page. `...` stands for any lines."""

    typed: str
    seen: list[str]

    def missing_in(self, output: str) -> list[str]:
        """Return the page's lines that the output lacks.

        Lines are compared after their variable parts are normalized. An output line matches if it starts with the
        page's line, and each line must match at least as often as the page shows it.
        """
        actual = Counter(map(_normalized, output.splitlines()))
        missing = []
        for kind, times in Counter(_normalized(line) for line in self.seen if line.strip() != "...").items():
            if sum(count for other, count in actual.items() if other.startswith(kind)) < times:
                missing.append(f"{times} x {kind}")
        return missing


def sections(page: str) -> dict[str, list[Command]]:
    """Return the commands under each title, without their trailing comments."""
    commands: dict[str, list[Command]] = {}
    for part in re.split(r"(?m)^(?=\*\*)", page)[1:]:
        title = part.removeprefix("**").partition(".**")[0]
        for block in re.findall(r"(?s)```console\n(.*?)```", part):
            for line in block.splitlines():
                if line.startswith("$ "):
                    typed = re.sub(r"\s{2,}# .*", "", line.removeprefix("$ "))
                    commands.setdefault(title, []).append(Command(typed, []))
                else:
                    commands[title][-1].seen.append(line)
    return commands


def _normalized(line: str) -> str:
    """Return a line without the parts that differ from run to run."""
    for pattern, replacement in _VARIABLE_PARTS:
        line = pattern.sub(replacement, line)
    return " ".join(line.split())
