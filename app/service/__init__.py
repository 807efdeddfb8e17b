"""Code that all programs share: settings, files, logs, metrics, TLS, HTTP, and the format of epochs.

It imports no other package of this project.
"""
