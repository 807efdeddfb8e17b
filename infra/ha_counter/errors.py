"""The exception type that the Pulumi program and all commands share."""


class CommandError(Exception):
    """An error whose message explains to users what went wrong. It is printed without a traceback."""
