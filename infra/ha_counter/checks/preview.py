"""The rule for checks in a preview, in which the objects of the user's program don't exist yet."""

from collections.abc import Sequence

import pulumi


def blocking_problems(problems: Sequence[str]) -> Sequence[str]:
    """Return those of the problems that block this run.

    In a preview, none does, because the user's program may create the missing objects. Each gets a warning instead.
    """
    if not pulumi.runtime.is_dry_run():
        return problems
    for problem in problems:
        pulumi.log.warn(f"`pulumi up` will fail, unless a dependency of the counter solves this problem: {problem}")
    return []
