"""The backup service, which takes etcd snapshots and keeps a journal of all later changes.

The controller decides when to start a new epoch from this data, and that epoch's first member restores it.
"""
