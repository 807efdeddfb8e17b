"""Print the mistakes in a `make` command line that make would ignore, such as `make destroy stack=kind`.

The Makefile runs this before anything is installed, so it uses the standard library only. Its arguments are the
Makefile, make's level of recursion, the targets, and the variables, each as `NAME=`.
"""

import re
import sys
from collections.abc import Iterator
from difflib import get_close_matches
from pathlib import Path

# The variables that choose the deployment. When a parent Makefile calls ours, only these are checked for typos, because
# the parent passes on all of its own variables, which may include a `dir` or a `port`.
_DEPLOYMENT_VARIABLES = {"STACK", "CONTEXT", "CLUSTER", "ENGINE"}

# The similarity, from 0 to 1, at which a name counts as a typo. STAKC and STACKS count as typos of STACK, but STAGE
# does not, and KUBE_CONTEXT is not a typo of CONTEXT.
_MIN_SIMILARITY = 0.8


def mistakes(makefile: str, words: list[str], *, has_parent: bool) -> Iterator[str]:
    """Yield a message for each unknown target, and for each variable that looks like a typo of a known one."""
    targets = re.findall(r"(?m)^([a-z0-9-]+):.* ## ", makefile)
    for target in (word for word in words if not word.endswith("=")):
        if target not in targets and not target.startswith((".venv/", "outdated-", "upgrade-")):
            yield f"{target}: no such target. `make help` lists them, and a stack is chosen with STACK={target}."

    used = set(re.findall(r"\$[({]([A-Z]+)\b", makefile)) - set(re.findall(r"(?m)^([A-Z]+) [:+]?= ", makefile))
    ours = _DEPLOYMENT_VARIABLES if has_parent else {name for name in used if not name.startswith("MAKE")}
    typed = {word.removesuffix("=") for word in words if word.endswith("=")}
    for name in sorted(typed - used):
        # Short names are similar to too many others.
        candidates = [each for each in ours - typed if len(each) > 4 or each == name.upper()]
        for intended in get_close_matches(name.upper(), candidates, n=1, cutoff=_MIN_SIMILARITY):
            yield f"{name}: did you mean {intended}?"


if __name__ == "__main__":
    file, level, *typed_words = sys.argv[1:]
    print(*mistakes(Path(file).read_text(encoding="utf-8"), typed_words, has_parent=level != "0"))
