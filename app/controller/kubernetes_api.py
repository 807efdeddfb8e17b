"""Access to the record and to the members' pods and volumes, through the official Kubernetes client."""

import ssl
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from typing import Any

from kubernetes import client, config
from kubernetes.client import ApiException
from urllib3.exceptions import HTTPError

from controller.decision import DeleteClaim, DeletePod, KubernetesAction, Scale
from controller.facts import Claim, KubernetesFacts, Rollout
from controller.record import Record, encode_record, parse_record
from member.addresses import MAX_MEMBERS

_RECORD_NAME = "etcd-cluster"
_CONFIG_NAME = "etcd-config"
_WORKLOAD = "etcd"
_CONTAINER = "etcd"

# Connect timeout and read timeout, in seconds.
_TIMEOUT = (1.0, 3.0)

# Container termination reasons that mean that etcd has failed. When a member is removed from the cluster, its etcd
# exits with the reason `Completed`.
_FAILURE_REASONS = ("OOMKilled", "Error")

# A member's data counts as damaged after this many consecutive failed starts, once the pod is in CrashLoopBackOff.
_FAILED_STARTS_LIMIT = 4

# The pod label that holds the StatefulSet revision from which the pod was created.
_REVISION_LABEL = "controller-revision-hash"

# The StatefulSet's annotation with `member_start_seconds` of infra/ha_counter/config/sizing.py.
_START_SECONDS_ANNOTATION = "ha-counter/start-seconds"

# Exit codes of this value or higher mean that a signal killed the process.
_FIRST_SIGNAL_EXIT_CODE = 128

# HTTP statuses that mean that the object does not exist, or that its UID or resource version has changed.
_TARGET_GONE = (404, 409)


class UnavailableError(Exception):
    """The Kubernetes API did not respond, or rejected the request. The message gives the reason."""


class KubernetesApi:
    """The Kubernetes calls that the controller needs. Not thread-safe. Every method may raise UnavailableError."""

    def __init__(self, namespace: str, first_record_uid: str = "") -> None:
        """Raises UnavailableError if this process has no service account, which only pods have."""
        try:
            config.load_incluster_config()
        except config.ConfigException as error:
            raise UnavailableError(f"the pod has no Kubernetes service account: {error}") from error
        self.namespace = namespace
        self._first_record_uid = first_record_uid
        # By default, the client retries a failed call, which can then take up to four times the timeout.
        configuration = client.Configuration.get_default_copy()
        configuration.retries = 0
        configuration.proxy = None  # a proxy set in the environment is not meant for the Kubernetes API
        api = client.ApiClient(configuration)
        # By default, Python rejects a CA certificate without a key identifier, such as the one that Amazon EKS uses:
        # https://github.com/kubernetes-client/python/issues/2394
        ssl_context = ssl.create_default_context(cafile=configuration.ssl_ca_cert)
        ssl_context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        api.rest_client.pool_manager.connection_pool_kw["ssl_context"] = ssl_context
        self._core = client.CoreV1Api(api)
        self._apps = client.AppsV1Api(api)
        # Each pod's restart count when its etcd was last healthy, by pod UID.
        self._restarts_when_healthy: dict[str, int] = {}

    def read_record(self) -> tuple[Record, Any]:
        """Return the record, and the ConfigMap that contains it. Also raises RecordError."""
        config_map = self._read_required(self._core.read_namespaced_config_map, _RECORD_NAME)
        is_first = config_map.metadata.uid == self._first_record_uid
        return replace(parse_record(config_map.data or {}), is_first_of_stack=is_first), config_map

    def write_record(self, record: Record, config_map: Any, writer: str) -> bool:  # noqa: ANN401  # the client has no types
        """Write the record, unless the ConfigMap has changed since it was read. Returns whether the write succeeded.

        `config_map` is the object that `read_record` returned. `writer` must be different in each call, so that every
        write changes the ConfigMap's resource version.
        """
        config_map.data = encode_record(record, writer)
        return self._call(self._core.replace_namespaced_config_map, _RECORD_NAME, body=config_map) is not None

    def observe(self, size: int) -> KubernetesFacts:
        """Return the pods and volumes of the first `size` members, and of any further members that should exist.

        The StatefulSet may have been scaled beyond MAX_MEMBERS. The extra pods are skipped, because the controller
        lacks permission to read them.
        """
        settings = self._read_required(self._core.read_namespaced_config_map, _CONFIG_NAME).data or {}
        if not settings.get("members", "").isdigit():
            raise UnavailableError(
                f"the ConfigMap {_CONFIG_NAME} has no valid member count: {settings}. "
                "Run `pulumi up --refresh` to repair it"
            )
        members_wanted = int(settings["members"])
        stateful_set = self._call(self._apps.read_namespaced_stateful_set, _WORKLOAD)
        is_deleted = stateful_set is None or stateful_set.metadata.deletion_timestamp is not None
        replicas = 0 if is_deleted else stateful_set.spec.replicas
        annotations = {} if is_deleted else stateful_set.metadata.annotations or {}
        members = range(min(MAX_MEMBERS, max(size, members_wanted, replicas)))
        pods = dict(self._read_existing(self._core.read_namespaced_pod, _pod_name, members))
        claims = self._read_existing(self._core.read_namespaced_persistent_volume_claim, _claim_name, members)
        pod_uids = {member: pod.metadata.uid for member, pod in pods.items()}
        containers = {
            member: status
            for member, pod in pods.items()
            for status in pod.status.container_statuses or []
            if status.name == _CONTAINER
        }
        return KubernetesFacts(
            members_wanted=members_wanted,
            replicas=replicas,
            resource_version=stateful_set.metadata.resource_version if stateful_set is not None else "",
            pod_uids=pod_uids,
            claims={member: _parse_claim(claim) for member, claim in claims},
            crashing=frozenset(
                member for member, container in containers.items() if self._is_crashing(pod_uids[member], container)
            ),
            last_failures={
                member: (termination.reason, str(termination.finished_at))
                for member, container in containers.items()
                if (termination := container.last_state.terminated) is not None
                and termination.reason in _FAILURE_REASONS
            },
            rollout=_parse_rollout(stateful_set, pods) if stateful_set is not None else Rollout(),
            is_scaled_to_zero=not is_deleted and replicas == 0,
            start_seconds=int(annotations.get(_START_SECONDS_ANNOTATION, 0)),
        )

    def act(self, action: KubernetesAction) -> None:
        """Carry out an action. Does nothing if its target is gone already."""
        match action:
            case DeletePod():
                options = _delete_options(action.uid)
                options.grace_period_seconds = action.grace_seconds
                self._call(self._core.delete_namespaced_pod, _pod_name(action.member), body=options)
            case DeleteClaim():
                delete = self._core.delete_namespaced_persistent_volume_claim
                self._call(delete, _claim_name(action.member), body=_delete_options(action.uid))
            case Scale():
                body = {
                    "metadata": {"resourceVersion": action.resource_version},
                    "spec": {"replicas": action.replicas},
                }
                self._call(self._apps.patch_namespaced_stateful_set_scale, _WORKLOAD, body=body)

    def _is_crashing(self, pod_uid: str, container: Any) -> bool:  # noqa: ANN401  # the client has no types
        """Return whether etcd fails whenever it is started.

        Kubernetes counts all restarts in a pod's lifetime. This method resets its own count whenever etcd is healthy.
        It also resets the count if etcd was killed, for example for running out of memory, because being killed says
        nothing about the member's data.
        """
        termination, waiting = container.last_state.terminated, container.state.waiting
        is_at_fault = (
            termination is not None
            and termination.reason == "Error"
            and termination.exit_code < _FIRST_SIGNAL_EXIT_CODE
        )
        if container.ready or not is_at_fault:
            self._restarts_when_healthy[pod_uid] = container.restart_count
        starts = container.restart_count - self._restarts_when_healthy.setdefault(pod_uid, container.restart_count)
        return starts >= _FAILED_STARTS_LIMIT and waiting is not None and waiting.reason == "CrashLoopBackOff"

    def _call(self, method: Callable[..., Any], name: str, **arguments: object) -> Any:  # noqa: ANN401
        """Return the API response, or None if the object does not exist, or its UID or resource version has changed."""
        try:
            return method(name, self.namespace, _request_timeout=_TIMEOUT, **arguments)
        except ApiException as error:
            if error.status in _TARGET_GONE:
                return None
            raise UnavailableError(f"Kubernetes refuses access to {name}: {error.status} {error.reason}") from error
        except (HTTPError, OSError) as error:
            raise UnavailableError(f"Kubernetes does not answer: {error}") from error

    def _read_required(self, read: Callable[..., Any], name: str) -> Any:  # noqa: ANN401
        """Return a ConfigMap. Raises UnavailableError if it does not exist."""
        live = self._call(read, name)
        if live is None:
            raise UnavailableError(f"the ConfigMap {name} is missing: run `pulumi up --refresh` to create it")
        return live

    def _read_existing(
        self, read: Callable[..., Any], name_of: Callable[[int], str], members: range
    ) -> Iterator[tuple[int, Any]]:
        """Yield (member, object) for each member whose Kubernetes object exists."""
        for member in members:
            if (live := self._call(read, name_of(member))) is not None:
                yield member, live


def _parse_claim(claim: Any) -> Claim:  # noqa: ANN401  # the client has no types
    # While a volume is being restored from a copy, the claim is not bound yet, but it has a data source or a selector.
    has_volume = bool(claim.spec.volume_name or claim.spec.data_source_ref or claim.spec.selector)
    return Claim(claim.metadata.uid, has_volume, claim.metadata.deletion_timestamp is not None)


def _parse_rollout(stateful_set: Any, pods: Mapping[int, Any]) -> Rollout:  # noqa: ANN401  # the client has no types
    revisions = {member: pod.metadata.labels.get(_REVISION_LABEL) for member, pod in pods.items()}
    # Until Kubernetes has observed the newest pod template, `update_revision` still refers to an earlier template.
    is_current = stateful_set.status.observed_generation == stateful_set.metadata.generation
    newest_revision = stateful_set.status.update_revision
    conditions = {
        member: {condition.type for condition in pod.status.conditions or [] if condition.status == "True"}
        for member, pod in pods.items()
    }
    return Rollout(
        ready=frozenset(member for member, met in conditions.items() if "Ready" in met),
        outdated=frozenset(member for member in pods if is_current and revisions[member] != newest_revision),
        terminating=frozenset(member for member, pod in pods.items() if pod.metadata.deletion_timestamp is not None),
        # When a node is lost, Kubernetes clears its pods' `Ready` condition, but leaves `ContainersReady` true. Source:
        # MarkPodsNotReady in the package controller/util/node.
        on_lost_nodes=frozenset(
            member for member, met in conditions.items() if "ContainersReady" in met and "Ready" not in met
        ),
        starting=frozenset(
            member
            for member, met in conditions.items()
            if "PodScheduled" in met and pods[member].status.phase == "Pending"
        ),
        unready=frozenset(
            member
            for member, met in conditions.items()
            if "ContainersReady" not in met and pods[member].status.phase == "Running"
        ),
    )


def _delete_options(uid: str) -> Any:  # noqa: ANN401  # the client has no types
    """Return options that delete only the object with this UID, and not a later one of the same name."""
    return client.V1DeleteOptions(preconditions=client.V1Preconditions(uid=uid))


def _pod_name(member: int) -> str:
    return f"{_WORKLOAD}-{member}"


def _claim_name(member: int) -> str:
    return f"data-{_WORKLOAD}-{member}"
