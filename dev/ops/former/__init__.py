"""Compatibility wrappers for the commands that the first release documented as `python -m local.NAME`."""
