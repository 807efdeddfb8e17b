"""The counter: an HTTP app that stores its counts in etcd.

Code that is shared with other programs is in the packages `service` and `etcd`.
"""

__version__ = "4.0.0"  # must match pyproject.toml, which is not copied into the images
