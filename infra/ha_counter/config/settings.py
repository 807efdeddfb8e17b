"""The settings and their types. docs/configuration.md explains them, and Pulumi.yaml has their defaults."""

import re
from typing import TypedDict

from ha_counter.config.clients import Client
from ha_counter.config.durations import Seconds

# Each additional member slows down commits, and seven members already survive the loss of three. Source:
# https://etcd.io/docs/v3.6/faq/#what-is-maximum-cluster-size
MAX_MEMBERS = 7


class Settings(TypedDict):
    """All settings, named after the config's keys. In a component, each may be an Output (see `outputs.py`)."""

    context: str
    kubeconfig: str
    namespace: str
    create_namespace: bool
    spread: str
    node_selector: str
    tolerations: str
    priority_class_name: str
    node_networks: str
    monitoring: str
    image_delivery: str
    registry: str
    registry_user: str
    registry_password: str
    platform: str
    counter_image: str
    etcd_image: str
    controller_image: str
    backup_image: str
    nfs_image: str
    clients: dict[str, Client]
    service_type: str
    service_annotations: dict[str, str]
    node_port: int
    counter_replicas: int
    counter_cpu_request: str
    counter_cpu_limit: str
    counter_memory_request: str
    counter_memory_limit: str
    counter_log_level: str
    key_retention: Seconds
    require_idempotency_key: bool
    hold: str
    etcd_members: int
    etcd_tls: bool
    etcd_authorities: str
    etcd_storage: str
    etcd_storage_class: str
    etcd_cpu_request: str
    etcd_cpu_limit: str
    etcd_memory_request: str
    etcd_memory_limit: str
    controller_cpu_request: str
    controller_cpu_limit: str
    controller_memory_request: str
    controller_memory_limit: str
    controller_log_level: str
    snapshot_volume: str
    snapshot_storage: str
    snapshot_storage_class: str
    snapshot_export: str
    snapshot_claim: str
    snapshot_interval: Seconds
    offsite_url: str
    offsite_endpoint: str
    offsite_region: str
    offsite_authority: str
    offsite_encryption: str
    offsite_access_key_id: str
    offsite_secret_access_key: str
    offsite_service_account: str
    offsite_former_owner: str
    offsite_read_only: bool
    backup_cpu_request: str
    backup_cpu_limit: str
    backup_memory_request: str
    backup_memory_limit: str
    backup_log_level: str
    nfs_cpu_request: str
    nfs_cpu_limit: str
    nfs_memory_request: str
    nfs_memory_limit: str


def config_key(name: str) -> str:
    """Return a setting's key in the config: `etcdMembers` for `etcd_members`."""
    return re.sub("_(.)", lambda match: match[1].upper(), name)


def needed_images(snapshot_volume: str) -> list[str]:
    """Return the Dockerfile targets of the images that the workloads need."""
    backup = {"none": [], "server": ["backup", "nfs"]}.get(snapshot_volume, ["backup"])
    return ["counter", "etcd", "controller", *backup]
