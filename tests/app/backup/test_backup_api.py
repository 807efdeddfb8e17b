"""The backup API's error responses."""

from unittest.mock import Mock

import pytest
from falcon import testing

from backup.api import create_app
from member.standalone_etcd import BadDataError, DataOperationError


@pytest.mark.parametrize(
    ("error", "status", "description"),
    [
        (BadDataError("it is damaged"), 422, "etcd can't start from this file: it is damaged"),
        (DataOperationError("etcd was killed"), 503, "etcd was killed"),
    ],
)
def test_only_damaged_upload_returns_422(error, status, description):
    backup = Mock(max_upload_bytes=10, **{"upload.side_effect": error})
    response = testing.TestClient(create_app(backup)).simulate_put("/files", body=b"a snapshot")
    assert (response.status_code, response.json["description"]) == (status, description)


def test_file_that_members_cannot_restore_is_rejected():
    backup = Mock(max_upload_bytes=9)
    response = testing.TestClient(create_app(backup)).simulate_put("/files", body=b"a snapshot")
    assert (response.status_code, backup.upload.called) == (413, False)
    assert "has 10 bytes, but the members' volumes can restore at most 9" in response.json["description"]


def test_replaced_export_names_the_cause():
    response = testing.TestClient(create_app(Mock(exported={}))).simulate_get("/files/export-0123456789ab")
    assert response.status_code == 404
    assert "another export has replaced it" in response.json["description"]
