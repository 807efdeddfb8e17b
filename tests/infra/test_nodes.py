import pytest

from ha_counter.config.node_filter import parse_filter, parse_labels, parse_tolerations


@pytest.mark.parametrize(
    "text",
    [
        "pool=db,example.com/disk=SSD_1",
        "pool=db example.com/disk=SSD_1",
        " pool = db ,\n example.com/disk = SSD_1, ",
        "'pool=db', example.com/disk=\"SSD_1\" pool=db",
    ],
)
def test_label_parser_tolerates_spaces_and_quotes(text):
    assert parse_labels(text) == {"pool": "db", "example.com/disk": "SSD_1"}


def test_label_may_have_an_empty_value():
    assert parse_labels("node-role.kubernetes.io/worker= a=b") == {"node-role.kubernetes.io/worker": "", "a": "b"}


@pytest.mark.parametrize("text", ["pool", "pool-", "pool!=spot", "pool=a,pool=b", "pool=a b", "=db", "a=" + "b" * 64])
def test_invalid_labels_are_rejected(text):
    with pytest.raises(ValueError, match=r"is invalid|two values"):
        parse_labels(text)


@pytest.mark.parametrize("text", ["a=b:NoSchedule-", "a=b:Never", ":NoSchedule", "a:"])
def test_invalid_taints_are_rejected(text):
    with pytest.raises(ValueError, match=r"is invalid|not an effect"):
        parse_tolerations(text)


@pytest.mark.parametrize(
    ("tolerations", "is_tolerated"),
    [
        ("dedicated=db:NoSchedule", True),
        ("spot:NoExecute, dedicated = db : noschedule", True),
        ("dedicated:NoSchedule", True),
        ("dedicated=db", True),
        ("dedicated", True),
        ("dedicated=web:NoSchedule", False),
        ("dedicated=db:NoExecute", False),
        ("spot", False),
        ("", False),
    ],
)
def test_toleration_matches_the_parts_it_names(tolerations, is_tolerated):
    taint = {"key": "dedicated", "value": "db", "effect": "NoSchedule"}
    node = {"spec": {"taints": [taint]}, "status": {"nodeInfo": {}}}

    assert bool(parse_filter("", tolerations).usable([node])) == is_tolerated
