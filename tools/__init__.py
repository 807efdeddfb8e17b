"""The parts that all commands share: files, locks, progress, questions, other programs and Kubernetes.

The installed package has all of them, so nothing here is only for contributors. Apart from etcd's programs and
the advice in errors, nothing here depends on what is deployed.
"""

import sys

from tools import errors

# Set here because all commands import this first. Their other imports take a second, and Ctrl-C may come meanwhile.
sys.excepthook = errors.print_uncaught
