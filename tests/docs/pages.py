"""Helpers that extract code, links and steps from the Markdown pages."""

import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
PAGES = [*ROOT.glob("*.md"), *(ROOT / "docs").glob("*.md"), *(ROOT / "dev").rglob("README.md")]
RUNBOOK = ROOT / "docs/recovery.md"
CHANGELOG = ROOT / "CHANGELOG.md"

_CODE = re.compile(r"^```\w*\n(?P<block>.*?)^```$|`(?P<span>[^`\n]+)`", re.MULTILINE | re.DOTALL)


def code_lines(page: Path) -> list[str]:
    """Return each line of the page's code blocks, and each inline code span."""
    snippets = [match["block"] or match["span"] or "" for match in _CODE.finditer(page.read_text())]
    return [line for text in snippets for line in text.splitlines()]


def blocks(page: Path, heading: str) -> list[str]:
    """Return the code blocks under a second-level heading."""
    section = page.read_text().partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    return re.findall(r"^```\w+\n(.*?)^```$", section, re.MULTILINE | re.DOTALL)


def console_blocks(page: Path) -> list[str]:
    """Return all of a page's blocks with shell commands, also those in lists."""
    return re.findall(r"(?ms)^ *```console\n(.*?)^ *```$", page.read_text())


def recipe(heading: str) -> str:
    """Return the code of a recipe in docs/numbers.md, together with the code that it builds on."""
    [code, *_] = blocks(ROOT / "docs/numbers.md", heading)
    return recipe("No gaps") + code if heading == "A series for each year" else code


def leads_somewhere(page, link):
    """Return whether the link's target file exists and has the linked heading."""
    name, _, anchor = link.partition("#")
    file = (page.parent / name) if name else page
    if not file.exists():
        return False
    return not anchor or anchor in anchors(file.read_text())


def anchors(text):
    """Return the anchors of a page's headings, as GitHub generates them."""
    headings = re.findall(r"^#+ (.+)$", re.sub(r"^```.*?^```$", "", text, flags=re.MULTILINE | re.DOTALL), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


def steps(page: Path, heading: str) -> dict[int, str]:
    """Return the numbered steps under a heading, by their numbers."""
    section = re.split(r"(?m)^#+ ", re.split(rf"(?m)^#+ {re.escape(heading)}\n", page.read_text())[1])[0]
    return {int(number): text for number, text in re.findall(r"(?ms)^(\d+)\. (.*?)(?=^\S|\Z)", section)}


def script(*texts: str, **placeholders: str) -> str:
    """Return the commands after the shell prompts in these texts, with the uppercase placeholders filled in."""
    commands = "\n".join(re.findall(r"(?m)^ *[$>] (.*)", "\n".join(texts)))
    return re.sub(r"[A-Z]{3,}", lambda word: placeholders.get(word[0], word[0]), commands)
