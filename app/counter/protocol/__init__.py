"""The protocol that counts each increment exactly once. It is independent of HTTP.

Suppose that the counter `orders` is at 10, and three requests reach one replica. `inbox` queues them, and `counting`
takes all three as one *batch*. `commit` writes the new *total*, 13, to etcd, and the clients get 11, 12 and 13.

If etcd's response is lost, the replica must find out whether the write happened. So the same transaction also changes
an etcd key that belongs to the replica, its *receipt*. For a request with an Idempotency-Key, it stores the value, too.
That is the *result*, which a retry gets.

If etcd loses its data, it is restored from a backup as a new cluster, which begins a new *epoch*. The replicas then
write back the totals that they remember (`recovery`). If increments may be lost anyway, counting is on hold until an
operator resumes it (`holding`).
"""
