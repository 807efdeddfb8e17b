"""The types of the component's arguments. `Settings` has the same keys, with the types of the resolved values."""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Required, TypedDict

if TYPE_CHECKING:
    from pulumi import Input

    Duration = int | str
else:
    # Pulumi's schema for other languages has a single type for each argument, so there a duration is in seconds.
    Duration = int

    class Input:
        """A runtime stand-in that turns `Input[T]` into `T`.

        Pulumi generates the schema for other languages from these types, and there the arguments are plain values.
        """

        def __class_getitem__(cls, plain_type: type) -> type:
            return plain_type


class ClientArgs(TypedDict, total=False):
    """A client: its token hashes, and name patterns for the counters that it may increment, or only read."""

    tokens: Required[Input[Sequence[Input[str]]]]
    count: Input[Sequence[Input[str]]]
    read: Input[Sequence[Input[str]]]


class HaCounterArgs(TypedDict, total=False):
    """The config keys in snake case. Omitted keys get their defaults.

    Arguments that decide which resources or pods exist can't be Outputs.
    """

    context: Input[str]
    kubeconfig: Input[str]
    namespace: Required[Input[str]]
    create_namespace: bool
    spread: Input[str]
    node_selector: Input[str]
    tolerations: Input[str]
    priority_class_name: Input[str]
    node_networks: Input[str]
    monitoring: str
    image_delivery: str
    registry: Input[str]
    registry_user: Input[str]
    registry_password: Input[str]
    platform: Input[str]
    counter_image: Input[str]
    etcd_image: Input[str]
    controller_image: Input[str]
    backup_image: Input[str]
    nfs_image: Input[str]
    clients: Input[Mapping[str, Input[ClientArgs]]]
    service_type: Input[str]
    service_annotations: Input[Mapping[str, Input[str]]]
    node_port: Input[int]
    counter_replicas: int
    counter_cpu_request: Input[str]
    counter_cpu_limit: Input[str]
    counter_memory_request: Input[str]
    counter_memory_limit: Input[str]
    counter_log_level: Input[str]
    key_retention: Input[Duration]
    require_idempotency_key: Input[bool]
    hold: Input[str]
    etcd_members: int
    etcd_tls: bool
    etcd_authorities: str
    etcd_storage: Input[str]
    etcd_storage_class: Input[str]
    etcd_cpu_request: Input[str]
    etcd_cpu_limit: Input[str]
    etcd_memory_request: Input[str]
    etcd_memory_limit: Input[str]
    controller_cpu_request: Input[str]
    controller_cpu_limit: Input[str]
    controller_memory_request: Input[str]
    controller_memory_limit: Input[str]
    controller_log_level: Input[str]
    snapshot_volume: str
    snapshot_storage: Input[str]
    snapshot_storage_class: Input[str]
    snapshot_export: Input[str]
    snapshot_claim: Input[str]
    snapshot_interval: Input[Duration]
    offsite_url: Input[str]
    offsite_endpoint: Input[str]
    offsite_region: Input[str]
    offsite_authority: Input[str]
    offsite_encryption: Input[str]
    offsite_access_key_id: Input[str]
    offsite_secret_access_key: Input[str]
    offsite_service_account: Input[str]
    offsite_former_owner: Input[str]
    offsite_read_only: Input[bool]
    backup_cpu_request: Input[str]
    backup_cpu_limit: Input[str]
    backup_memory_request: Input[str]
    backup_memory_limit: Input[str]
    backup_log_level: Input[str]
    nfs_cpu_request: Input[str]
    nfs_cpu_limit: Input[str]
    nfs_memory_request: Input[str]
    nfs_memory_limit: Input[str]
