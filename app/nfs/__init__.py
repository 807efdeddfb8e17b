"""The NFS server that stores the snapshots: a launcher and a probe for nfs-ganesha.

The `backup` package manages the files on the server.
"""
