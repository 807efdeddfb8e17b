"""The bucket's errors, and what users can do about them. obstore has the server's response only in its error text."""

import re
from dataclasses import dataclass
from enum import StrEnum

from backup.offsite.proxy import proxy_for
from backup.problems import SnapshotError

_NOT_S3 = (
    "the response is not from an S3 server, and may be a web page. Check that offsiteEndpoint is the URL of the S3 "
    "API, and that no gateway or proxy answers instead"
)


class Reason(StrEnum):
    """Reasons why the bucket's copy is out of date or unusable. The values are metric labels that alerts show."""

    NO_ANSWER = "the bucket does not answer"
    NO_BUCKET = "the bucket does not exist"
    KEYS = "the keys are refused"
    FULL = "the bucket is full"
    REFUSED = "the bucket refuses a request"
    DAMAGED = "the bucket has no usable snapshot"
    OTHER_STACK = "another stack owns the bucket"
    OTHER_DEPLOYMENT = "another deployment is counting"
    READ_ONLY = "offsiteReadOnly is set"
    LOCAL = "the local backup fails"


class OffsiteError(SnapshotError):
    """The bucket can't be read or written. The message begins with the reason and a colon."""

    def __init__(self, reason: Reason, detail: str) -> None:
        super().__init__(f"{reason}: {detail}")


@dataclass(frozen=True)
class BucketErrors:
    """Creates errors that name the bucket and the route to it."""

    url: str
    endpoint: str
    issuer_url: str  # of the server that issues the credentials, or "" for an access key

    def explain(self, error: str, permission: str, probed_bucket: str | None) -> OffsiteError:
        """Return the error for obstore's error text.

        `permission` is the one that the request needs. `probed_bucket` is the bucket's name while it is unknown whether
        the endpoint is a virtual host, and otherwise None.
        """
        # obstore redacts the URL of STS, because it contains the token.
        if self.issuer_url and re.search(f"POST REDACTED|GET {re.escape(self.issuer_url)} |token file", error):
            return self._identity_error(error)
        _, detail = _summarize(error)
        if probed_bucket and "AccessDenied" in detail:
            return self._error(
                Reason.REFUSED,
                f"{detail}. To find out whether offsiteEndpoint is a virtual host, the backup service requests an "
                f"object outside its prefix. That needs s3:GetObject for {probed_bucket}/{probed_bucket}, and "
                "s3:ListBucket without a condition on the prefix. Grant these permissions, or use an offsiteEndpoint "
                "that does not begin with the bucket's name",
            )
        source = "offsiteServiceAccount's role" if self.issuer_url else "offsiteAccessKeyId, offsiteSecretAccessKey"
        denial_advice = f"Check {source}, and the permission {permission}"
        if permission == "s3:PutObject":
            denial_advice += ". The bucket's policy may require offsiteEncryption, too"
        return self._error(*_classify(error, denial_advice))

    def not_s3(self) -> OffsiteError:
        """Return the error for a response that is not from an S3 server."""
        return self._error(Reason.NO_ANSWER, _NOT_S3)

    def _identity_error(self, error: str) -> OffsiteError:
        """Return the error for a failure to get credentials from STS, or from the EKS Pod Identity Agent."""
        status, detail = _summarize(error)
        if detail == status:  # the Pod Identity Agent sends plain text
            detail += "".join(re.findall(r"status code: [^:\n]*(: .{1,300})", error)[:1]).rstrip(".")
        place = f"{self.url}: no credentials from {self.issuer_url}"
        if proxy := proxy_for(self.issuer_url):
            place += f", through the proxy {proxy}"
        reason = Reason.KEYS if status.startswith("4") else Reason.NO_ANSWER
        return OffsiteError(reason, f"{place}: {detail}. See docs/durability.md#without-an-access-key")

    def _error(self, reason: Reason, detail: str) -> OffsiteError:
        place = f"{self.url} at {self.endpoint}"
        if proxy := proxy_for(self.endpoint):
            place += f", through the proxy {proxy}"
            if reason is Reason.NO_ANSWER:
                detail += ". The proxy may need a NetworkPolicy: see docs/operations.md#behind-a-proxy"
        return OffsiteError(reason, f"{place}: {detail}")


def _summarize(error: str) -> tuple[str, str]:
    """Return an obstore error's HTTP status, or "" if it has none, and the message from the server or the network."""
    status = re.search(r"status code: ([0-9]{3}[^:\n]*)", error)
    if status is None:
        # The last of the nested errors is the cause, such as "Connection refused".
        causes = re.findall(r'(?:message|error): "(.+)"|(TimedOut|InvalidCertificate\(\s*\w+)', error)
        return "", " ".join("".join(causes[-1]).split()) if causes else error.partition("\n")[0]
    answer = [match[1] for tag in ("Code", "Message") if (match := re.search(f"<{tag}>(.*?)</{tag}>", error))]
    return status[1], ", ".join([status[1], *answer]).rstrip(".")


def _classify(error: str, denial_advice: str) -> tuple[Reason, str]:
    """Return the reason for an obstore error, and its summary with advice."""
    status, detail = _summarize(error)
    if "redirect without LOCATION" in error:  # Amazon S3's 301, whose status and body obstore omits
        return Reason.REFUSED, "it is in another region. Correct offsiteRegion, and offsiteEndpoint if that is set"
    if re.search("invalid (list|multipart) response|Header missing from response", error):
        return Reason.NO_ANSWER, _NOT_S3
    if not status:
        hint = ". If the server's certificate is from a private CA, set offsiteAuthority"
        return Reason.NO_ANSWER, detail + hint if "UnknownIssuer" in detail else detail
    if "NoSuchBucket" in detail:
        return Reason.NO_BUCKET, f"{detail}. Create it, or correct offsiteUrl"
    # There is no standard error code for a full bucket. Ceph returns QuotaExceeded, and MinIO XMinioStorageFull or
    # XMinioAdminBucketQuotaExceeded. Garage returns AccessDenied, so only its message tells.
    if re.search(r"<Code>\w*(QuotaExceeded|StorageFull)</Code>|quota is reached", error):
        return Reason.FULL, detail
    if status.startswith(("401", "403")):
        return Reason.KEYS, f"{detail}. {denial_advice}"
    if status.startswith("413"):
        return Reason.REFUSED, f"{detail}. Configure the server, or its proxy, to accept requests of 6 MiB"
    if status.startswith("5"):
        return Reason.NO_ANSWER, detail
    return Reason.REFUSED, f"{detail}. Check offsiteRegion and offsiteEndpoint"
