"""Fault injection tests, which check that the counter stays exact and available while clients increment it.

The package `bench` measures the counter's performance.
"""

import tools  # noqa: F401 - imported first, because it prepares every command
