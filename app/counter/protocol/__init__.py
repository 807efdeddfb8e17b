"""The protocol that counts each increment exactly once. It is independent of HTTP.

`inbox` queues the increments, `counting` groups them into batches, and `commit` counts the batches in etcd.
"""
