"""The names of a stack's objects, and the labels by which the engine finds them.

The engine labels each object with the stack's name. With that label, it finds the object again even after an
interrupted run, and avoids adopting foreign objects. Only objects that outlive stacks are adopted. A second label holds
the object's depth in the dependency graph, so that the object is deleted before its dependencies.
"""

import hashlib
import json

from pulumi.runtime.rpc import UNKNOWN

from ha_counter.checks.ownership import STACK_LABEL
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Object, describe
from tools.kube.kube import Kube

DEPTH_LABEL = "ha-counter/depth"
FIELD_MANAGER = "ha-counter-deploy"

# Previous versions set this label on objects that outlive their stack. Such objects now belong to no stack, and get no
# labels.
RETAINED_LABEL = "ha-counter/retained"


def named_object(stack: str, type_: str, name: str, inputs: Object) -> Object:
    """Return a resource's Kubernetes object. If the program did not name it, generate a name that is stable.

    A Secret with a new certificate gets a new name, as with Pulumi, which never changes a Secret. The new name triggers
    a rollout, so pods pick up the certificate. Passwords are not hashed into the name, because anyone who can see the
    name could then test password guesses against it.
    """
    content = json.dumps(inputs["data"], sort_keys=True) if inputs.get("type") == "kubernetes.io/tls" else ""
    digest = hashlib.sha256(f"{stack} {type_} {name}{content}".encode()).hexdigest()[:8]
    suffix = UNKNOWN if UNKNOWN in content else digest
    return {**inputs, "metadata": {"name": f"{name}-{suffix}", **inputs.get("metadata", {})}}


def labeled_object(item: Object, stack: str, depth: int) -> Object:
    """Return the object with a stack's labels."""
    metadata = item["metadata"]
    labels = {**metadata.get("labels", {}), STACK_LABEL: stack, DEPTH_LABEL: str(depth)}
    return {**item, "metadata": {**metadata, "labels": labels}}


def require_ownership(live: Object, stack: str) -> None:
    """Raise CommandError if a live object does not belong to this stack."""
    owner = live["metadata"].get("labels", {}).get(STACK_LABEL)
    if owner != stack:
        origin = f"stack {owner!r} created it" if owner else "this engine did not create it"
        raise CommandError(f"{describe(live)} exists and {origin}: delete it, or deploy to another namespace")


def owned_objects(kube: Kube, stack: str, namespace: str) -> list[Object]:
    """Return the stack's objects in deletion order (dependents first), except those that outlive the stack.

    Objects in other namespaces are left out: they may belong to another person's stack of the same name.
    """
    # An account that is restricted to one namespace lacks permission to list objects cluster-wide.
    scope = None if kube.can_i(verb="list", resource="persistentvolumes") else namespace
    live_objects = [
        item
        for item in kube.list_all(scope, f"{STACK_LABEL}={stack}")
        # Skip objects that a Kubernetes controller created and will delete itself. Such objects can inherit our labels,
        # as Endpoints do from their Service.
        if any(entry["manager"] == FIELD_MANAGER for entry in item["metadata"].get("managedFields", []))
        and RETAINED_LABEL not in item["metadata"]["labels"]
        and _namespace_of(item) in (namespace, f"{namespace}-nfs")
    ]
    # Objects from a previous version have no depth label, and are sorted by age.
    return sorted(
        live_objects,
        key=lambda item: (int(item["metadata"]["labels"].get(DEPTH_LABEL, 0)), item["metadata"]["creationTimestamp"]),
        reverse=True,
    )


def _namespace_of(item: Object) -> str:
    """Return an object's namespace. A volume has its claim's namespace, and a Namespace has its own name."""
    metadata = item["metadata"]
    claim = item.get("spec", {}).get("claimRef", {})
    return str(metadata.get("namespace") or claim.get("namespace") or metadata["name"])
