"""The reasons that the backup service reports for an S3 server's errors. `tests/members` uses a real server."""

import pytest

from backup.offsite.errors import BucketErrors, Reason


@pytest.mark.parametrize(
    ("code", "message", "reason"),
    [
        ("AccessDenied", "User is not authorized to perform s3:PutObject on arn:aws:s3:::quotations/a", Reason.KEYS),
        ("AccessDenied", "Forbidden: Object quota is reached, maximum objects for this bucket: 1", Reason.FULL),
        ("QuotaExceeded", "", Reason.FULL),
        ("XMinioStorageFull", "", Reason.FULL),
    ],
)
def test_bucket_name_does_not_decide_the_reason(code, message, reason):
    error = f"status code: 403 Forbidden: <Error><Code>{code}</Code><Message>{message}</Message></Error>"
    explained = BucketErrors("s3://quotations", "https://s3.example.com", "").explain(error, "s3:PutObject", None)
    assert str(explained).startswith(reason)
