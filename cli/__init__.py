"""The `ha-counter` command, which operates a deployment and needs only a kubeconfig. `make` calls the same code."""

import tools  # noqa: F401 - imported first, because it installs the exception hook that handles Ctrl-C
