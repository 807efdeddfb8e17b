"""A FUSE NFS client for the local cluster's nodes, because the kernel may lack one. The server is `app/nfs`."""
