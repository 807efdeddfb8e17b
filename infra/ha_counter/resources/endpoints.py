"""The etcd members' URLs. They are declared early, because the controller and the backup service need them, and start
before the members.
"""

import pulumi
from pulumi_kubernetes.core import v1 as core

from ha_counter.names import MEMBER_NAMES, PORTS, Workload
from ha_counter.resources.shared import SharedArgs, labels


class Endpoints(pulumi.ComponentResource):
    """The ConfigMap `etcd-config`, from which pods read the members' URLs.

    Attributes:
        urls: The members' client URLs, separated by commas.
        config_map: The name of the ConfigMap, which also says how many members are wanted.
        env_source: The source of the URLs, for a container's environment.
        annotation: An annotation that triggers a rollout when the URLs change, because pods read the ConfigMap only
            at startup.
    """

    def __init__(self, shared: SharedArgs) -> None:
        super().__init__("ha-counter:index:EtcdEndpoints", "etcd-endpoints", None, shared.opts)
        members = shared.settings["etcd_members"]
        self.urls = ",".join(shared.url(member, PORTS[Workload.ETCD]["client"]) for member in MEMBER_NAMES[:members])
        config_map = core.ConfigMap(
            "etcd-config",
            metadata=shared.metadata(labels(Workload.ETCD, "database"), "etcd-config"),
            data={"endpoints": self.urls, "members": str(members)},
            # In older stacks, this ConfigMap belongs to EtcdCluster. Without the alias, Pulumi would try to create it a
            # second time.
            opts=pulumi.ResourceOptions(
                parent=self,
                aliases=[pulumi.Alias(parent=pulumi.create_urn("etcd", "ha-counter:index:EtcdCluster"))],
            ),
        )
        self.config_map = config_map.metadata.name
        self.env_source = core.EnvVarSourceArgs(
            config_map_key_ref=core.ConfigMapKeySelectorArgs(name=self.config_map, key="endpoints")
        )
        self.annotation = {"ha-counter/etcd-endpoints": self.urls}
        self.register_outputs({"urls": self.urls})
