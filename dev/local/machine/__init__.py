"""The host machine: its processes, control groups, packages and disk. This package does not use Kubernetes."""
