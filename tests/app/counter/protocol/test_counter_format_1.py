from counter.protocol.cluster import Cluster
from counter.protocol.format_1 import migrate_format_1
from etcd import keys

FORMAT_1 = {b"c/base": b"40", b"c/s/0a1b": b"2 9", b"count-epoch": b"3 0 0"}


def test_sum_of_shards_is_migrated_once(store, monkeypatch):
    for key, value in (FORMAT_1 | {keys.EPOCH: b"5"}).items():
        store.put(key, value)
    cluster = Cluster(store, store.cluster)
    migrate_format_1(cluster, b"5")
    assert store.values == FORMAT_1 | {keys.EPOCH: b"5 3 000"}, "replicas of the old release stop at this"
    # One of them has not seen it yet, and still counts.
    monkeypatch.setattr("time.sleep", lambda _: b"n/" in store.values or store.put(b"c/s/0a1b", b"3 10"))
    for _ in range(2):  # several replicas may find the same epoch
        migrate_format_1(cluster, b"5 3 000")
        assert store.values == {b"n/": b"43", b"c/base": b"taken over", keys.EPOCH: b"5 3 00"}


def test_unfinished_recovery_begins_another_count_epoch(store, monkeypatch):
    monkeypatch.setattr("time.time", lambda: 1_800_000_000.5)
    for key, value in (FORMAT_1 | {keys.EPOCH: b"5 4 17"}).items():
        store.put(key, value)
    migrate_format_1(Cluster(store, store.cluster), b"5 4 17")
    assert store.values == {b"n/": b"42", b"c/base": b"taken over", keys.EPOCH: b"5 1800000000 00"}
