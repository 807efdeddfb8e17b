"""Maintenance tools for this repository: its virtual environment, its pinned versions and its diagrams."""

import tools  # noqa: F401 - imported first, so that its exception hook handles a Ctrl-C during other imports
