"""The rule for checks in a preview, in which the objects of the user's program don't exist yet."""

from collections.abc import Sequence

import pulumi


def unless_preview(problems: Sequence[str]) -> Sequence[str]:
    """Return problems that the user's program may solve by creating objects. In a preview, only warn about them."""
    if not pulumi.runtime.is_dry_run():
        return problems
    for problem in problems:
        pulumi.log.warn(f"`pulumi up` will fail, unless a dependency of the counter solves this problem: {problem}")
    return []
