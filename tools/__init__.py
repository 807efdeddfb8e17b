"""Helpers that all commands share: files, locks, progress display, confirmation prompts, subprocesses and Kubernetes.

All these modules ship in the installed package, so contributor-only code does not belong here. They know nothing about
the counter, except for the etcd binaries and the advice in error messages.
"""

import sys

from tools import errors, streams

# Install both here because every command imports this package first. The remaining imports take a second, and the user
# may press Ctrl-C during them.
sys.excepthook = errors.print_uncaught
streams.ignore_broken_pipes()
