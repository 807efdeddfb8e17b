"""A client of any Kubernetes: objects, commands in pods, ports.

Callers say which objects they mean. But users read the errors, so these name the commands and settings that help.
"""
