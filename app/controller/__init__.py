"""The controller: it decides which members etcd has and how each one starts, and records every decision.

The package `member` carries out the controller's orders, and the package `backup` takes and verifies snapshots.
"""
