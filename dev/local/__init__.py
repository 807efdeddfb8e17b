"""A real Kubernetes cluster on this machine. This package is independent of what is deployed to the cluster."""

import os

import tools  # noqa: F401 - imported first, so that its exception hook handles a Ctrl-C during other imports

# Debian's `su` keeps the user's PATH, which lacks the sbin folders with iptables and other tools.
os.environ["PATH"] += ":/usr/sbin:/sbin"
