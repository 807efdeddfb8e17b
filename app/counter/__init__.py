"""The counter: an HTTP app that counts in etcd.

Code that other programs use, too, is in the packages `service` and `etcd`.
"""

__version__ = "1.2.0"  # as in pyproject.toml, which is not in the images
