"""Chooses the bucket's credentials: an access key, or an IAM role that EKS provides with IRSA or with Pod Identity."""

import os
from typing import TYPE_CHECKING

from backup.settings import Settings
from service.environment import SettingsError

if TYPE_CHECKING:
    from obstore.store import S3Config

_ECS_VARIABLE = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"


def bucket_credentials(settings: Settings) -> tuple[S3Config, str]:
    """Return obstore's options for the first complete kind of credentials, and the URL of the server that issues them.

    The URL is "" for an access key. Raises SettingsError if no kind is complete, because obstore would then use the
    node's credentials from the metadata service. The order is obstore's own: see `AmazonS3Builder::build` in
    src/aws/builder.rs of object_store 0.14.2.
    """
    if (key_id := settings.offsite_access_key_id) and (secret := settings.offsite_secret_access_key):
        return {"access_key_id": key_id, "secret_access_key": secret}, ""
    if (role := settings.role_arn) and (file := settings.web_identity_token_file):
        sts_url = settings.sts_url or f"https://sts.{settings.offsite_region}.amazonaws.com"
        return {"role_arn": role, "web_identity_token_file": file}, sts_url
    # If this variable exists, even with an empty value, obstore asks ECS's metadata service instead of Pod Identity.
    if _ECS_VARIABLE in os.environ:
        raise SettingsError([f"{_ECS_VARIABLE} is set, but must not be, because it selects the credentials of ECS"])
    if (url := settings.agent_url) and (file := settings.agent_token_file):
        return {"container_credentials_full_uri": url, "container_authorization_token_file": file}, url
    # One line, because `pulumi up` shows only the last line of a failed container's log.
    problem = (
        "OFFSITE_ACCESS_KEY_ID is not set, and no workload identity was injected into this pod: IRSA sets AWS_ROLE_ARN "
        "and AWS_WEB_IDENTITY_TOKEN_FILE, and EKS Pod Identity sets AWS_CONTAINER_CREDENTIALS_FULL_URI and "
        "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE. Give offsiteServiceAccount an IAM role. EKS injects only into new "
        f"pods, so then run `kubectl delete pod {settings.pod} --namespace {settings.namespace or 'NAMESPACE'}`"
    )
    raise SettingsError([problem])
