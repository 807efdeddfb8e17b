"""A real Kubernetes cluster on this machine. This package is independent of what is deployed to the cluster."""

import os
from pathlib import Path

import tools  # noqa: F401 - imported first, so that its exception hook handles a Ctrl-C during other imports

# In earlier releases, the commands of ops/ were called `python -m local.NAME`. Keep those names working.
__path__.extend(str(Path(__file__).parents[1] / folder) for folder in ("ops", "ops/former"))

# Debian's `su` keeps the user's PATH, which lacks the sbin folders with iptables and other tools.
os.environ["PATH"] += ":/usr/sbin:/sbin"
