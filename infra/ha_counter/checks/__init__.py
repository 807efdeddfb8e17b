"""Checks against a live cluster. `inspection` runs before anything is changed, and `watcher` while Pulumi deploys.

The command `ha-counter` uses some of the checks, too.
"""
