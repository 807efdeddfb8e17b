"""A generic Kubernetes client: objects, exec in pods, and port forwarding.

The client knows nothing about the counter's objects. But users read its errors, so the errors suggest commands and
settings that help.
"""
