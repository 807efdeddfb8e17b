"""The names and ports of the workloads."""

from collections.abc import Mapping
from enum import StrEnum

from ha_counter.config.settings import MAX_MEMBERS
from ha_counter.kube.objects import PART_OF

# The members' names, in the order of their pods. Each member's Service has the same name.
MEMBER_NAMES = [f"etcd{ordinal}" for ordinal in range(MAX_MEMBERS)]


class Workload(StrEnum):
    """The workloads, by their names in the cluster."""

    COUNTER = "counter"
    ETCD = "etcd"
    CONTROLLER = "etcd-controller"
    BACKUP = "etcd-backup"
    NFS = "nfs"

    @property
    def image(self) -> str:
        """The workload's Dockerfile target, which is also the prefix of its settings."""
        return self.name.lower()

    @property
    def selector(self) -> dict[str, str]:
        """The selector of the workload's Deployment or StatefulSet, which can't be changed later.

        Foreign pods may have this label, too. A Deployment or StatefulSet ignores them, because they have a different
        owner.
        """
        return {"app.kubernetes.io/name": self.value}

    @property
    def own_pods(self) -> dict[str, str]:
        """The labels that match only this workload's pods, for all other selectors, such as those of Services."""
        return {**self.selector, **PART_OF}


# The containers' ports, by their names.
PORTS: Mapping[Workload, Mapping[str, int]] = {
    Workload.COUNTER: {"http": 8080, "peer": 8081, "metrics": 8082},
    Workload.ETCD: {"client": 2379, "peer": 2380, "metrics": 2381},
    Workload.CONTROLLER: {"http": 8080, "metrics": 8082},
    Workload.BACKUP: {"http": 8080, "metrics": 8082},
    Workload.NFS: {"nfs": 2049},
}

# The replicas' port that the command `ha-counter` uses without a token. It listens only on loopback, so it is not
# declared as a container port.
LOOPBACK_PORT = 8083
