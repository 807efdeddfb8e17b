"""An etcd member's launcher and preStop hook. The package `controller` decides how each member starts.

This package uses only the standard library, because the member's image has no third-party Python packages.
"""
