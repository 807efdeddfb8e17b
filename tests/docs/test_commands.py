"""Every make target, make variable, Python module and file that the pages mention exists."""

import importlib.util
import re

from tests.docs.makefile import MAKEFILE, TARGETS, VARIABLES
from tests.docs.pages import PAGES, ROOT, code_lines, script

_MAKE = re.compile(r"(?<![\w./-])make((?: +(?:[a-z][a-z0-9-]*|[A-Z]+=\S*))+)")
_VARIABLE = re.compile(r"^([A-Z]+)=\S*$")
_MODULE = re.compile(r"\bpython3? -m ([a-z]\w*(?:\.\w+)*)")
_FOLDERS = [folder.name for folder in ROOT.iterdir() if folder.is_dir() and not folder.name.startswith(".")]
_FILE = re.compile(rf"(?<![\w./~-])(?:{'|'.join(map(re.escape, _FOLDERS))})/[\w./-]*\w/?")


def test_pages_name_only_what_exists():
    missing_by_page = {page.name: missing(code_lines(page)) for page in PAGES}
    assert {page: names for page, names in missing_by_page.items() if names} == {}


def test_missing_names_are_found():
    lines = ["$ make fly WINGS=2", "python -m local.wings up", "dev/wings.py"]

    assert missing(lines) == ["make fly", "WINGS=", "python -m local.wings", "dev/wings.py"]


def test_commands_have_no_comments():
    """zsh has no comments at its prompt, so it would pass their words to the command."""
    commands = [line for page in PAGES for line in script(page.read_text()).splitlines()]

    assert len(commands) > 100
    assert [line for line in commands if re.search(r"(^|\s)#", line)] == []


def test_all_targets_are_phony():
    phony = re.findall(r"^\.PHONY: (.*)$", MAKEFILE, re.MULTILINE)

    assert set(" ".join(phony).split()) == TARGETS


def test_new_pulumi_stack_changes_no_tracked_file():
    """`pulumi stack init` writes a salt into the stack's file."""
    stacks = {
        name for page in PAGES for line in code_lines(page) for name in re.findall(r"pulumi stack init (\w+)", line)
    }

    assert stacks
    assert stacks.isdisjoint({"bench", "dev", "kind"})


def missing(lines):
    """Return the names in these lines that don't exist in this repository."""
    return [name for line in lines for name in _missing(line)]


def _missing(line):
    words = [word for match in _MAKE.finditer(line) for word in match[1].split()]
    targets = [word for word in words if "=" not in word]
    variables = [word.partition("=")[0] for word in words if "=" in word] + _VARIABLE.findall(line)
    return [
        *(f"make {target}" for target in targets if target not in TARGETS),
        *(f"{variable}=" for variable in variables if variable not in VARIABLES),
        *(f"python -m {module}" for module in _MODULE.findall(line) if not _runs(module)),
        *(file for file in _FILE.findall(line) if not (ROOT / file).exists()),
    ]


def _runs(module):
    try:
        spec = importlib.util.find_spec(module)
        if spec is not None and spec.submodule_search_locations is not None:
            spec = importlib.util.find_spec(f"{module}.__main__")
    except ModuleNotFoundError:
        return False
    return spec is not None
