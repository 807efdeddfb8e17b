"""The nodes on which pods may run, according to the settings `nodeSelector`, `tolerations` and `spread`."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

Node = dict[str, Any]

# Node labels. Nodes that share a ZONE or HOSTNAME value form a failure domain, which can be lost as a whole.
ZONE = "topology.kubernetes.io/zone"
HOSTNAME = "kubernetes.io/hostname"
ARCHITECTURE = "kubernetes.io/arch"

# https://kubernetes.io/docs/concepts/overview/working-with-objects/labels/#syntax-and-character-set
_NAME = r"[A-Za-z0-9](?:[\w.-]{0,61}[A-Za-z0-9])?"
_KEY = rf"(?:[a-z0-9](?:[a-z0-9.-]{{0,251}}[a-z0-9])?/)?{_NAME}"
_LABEL = re.compile(rf"({_KEY})=({_NAME}|)", re.ASCII)
_TAINT = re.compile(rf"({_KEY})(?:=({_NAME}|))?(?::(\w+))?", re.ASCII)

_EFFECTS = {effect.lower(): effect for effect in ("NoSchedule", "PreferNoSchedule", "NoExecute")}


@dataclass(frozen=True)
class NodeFilter:
    """A pod's `nodeSelector` and `tolerations`, in the format of the pod spec."""

    labels: Mapping[str, str] = field(default_factory=dict)
    tolerations: Sequence[Mapping[str, str]] = ()

    def usable(self, nodes: Sequence[Node]) -> list[Node]:
        """Return the nodes that accept the pod, now or later.

        Kubernetes' own taints are ignored, because they are temporary. They mark a node as lost, new or being drained.
        """
        return [
            node
            for node in nodes
            if self._selects(node) and all(key.startswith("node.kubernetes.io/") for key in self._blocking_taints(node))
        ]

    def available(self, nodes: Sequence[Node]) -> list[Node]:
        """Return the nodes that accept the pod now."""
        return [node for node in nodes if self._selects(node) and not self._blocking_taints(node)]

    def _selects(self, node: Node) -> bool:
        is_windows = node["status"]["nodeInfo"].get("operatingSystem") == "windows"
        return not is_windows and self.labels.items() <= labels_of(node).items()

    def _blocking_taints(self, node: Node) -> list[str]:
        """Return the keys of the taints that keep the pod off a node."""
        return [
            taint["key"]
            for taint in node.get("spec", {}).get("taints") or []
            if taint["effect"] != "PreferNoSchedule" and not any(_tolerates(each, taint) for each in self.tolerations)
        ]


def _tolerates(toleration: Mapping[str, str], taint: Mapping[str, str]) -> bool:
    """Return whether a toleration matches a taint. Fields that the toleration omits match any value."""
    compared = ("key", "effect") if toleration.get("operator") == "Exists" else ("key", "effect", "value")
    return all(toleration[part] == taint.get(part, "") for part in compared if part in toleration)


def member_limits(spread: str, members: int) -> dict[str, int]:
    """Return how many members the setting `spread` allows per failure domain, keyed by topology label."""
    return {"required": {HOSTNAME: 1}, "zones": {ZONE: members // 2}}.get(spread, {})


def labels_of(node: Node) -> Mapping[str, str]:
    return node.get("metadata", {}).get("labels") or {}


def parse_filter(node_selector: str, tolerations: str) -> NodeFilter:
    """Return the filter that these two settings describe. Raises ValueError if one is invalid."""
    return NodeFilter(parse_labels(node_selector), parse_tolerations(tolerations))


def parse_labels(text: str) -> dict[str, str]:
    """Parse labels in the syntax of `kubectl label`: `pool=db disk=ssd`. Raises ValueError if they are invalid."""
    labels: dict[str, str] = {}
    for key, value in _parse_list(text, _LABEL):
        if labels.setdefault(key, value) != value:
            raise ValueError(f"{key} has two values")
    return labels


def parse_tolerations(text: str) -> list[dict[str, str]]:
    """Return tolerations for taints in the syntax of `kubectl taint`: `dedicated=db:NoSchedule`.

    An omitted value or effect matches any value or effect. Raises ValueError if the taints are invalid.
    """
    tolerations = []
    for key, value, effect in _parse_list(text, _TAINT):
        if effect and effect.lower() not in _EFFECTS:
            raise ValueError(f"{effect!r} is not an effect")
        parts = {"key": key, "value": value, "effect": _EFFECTS.get(effect.lower(), "")}
        operator = "Equal" if value else "Exists"
        tolerations.append({"operator": operator, **{name: part for name, part in parts.items() if part}})
    return tolerations


def _parse_list(text: str, pattern: re.Pattern[str]) -> list[tuple[str, ...]]:
    """Return the pattern's groups for each item. Commas or spaces separate the items, and quotes are ignored."""
    items = re.findall(r"[^\s,]+", re.sub(r"""["']|\s+(?=[=:])|(?<=[=:])\s+(?![^\s,]*=)""", "", text))
    matches = [pattern.fullmatch(item) for item in items]
    if not all(matches):
        raise ValueError(f"{text!r} is invalid")
    return [match.groups("") for match in matches if match]
