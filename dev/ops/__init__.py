"""The `make` commands that deploy from a checkout. The commands that operate a deployment are in `cli/`."""

import tools  # noqa: F401 - imported first, so that its exception hook handles a Ctrl-C during other imports
