"""The nodes on which pods may run: what the settings `nodeSelector`, `tolerations` and `spread` allow."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

Node = dict[str, Any]

# Labels of nodes. Nodes with the same value of one of the first two are a failure domain: they can be lost together.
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
    """The `nodeSelector` and the `tolerations` of a pod, in the form that they have in its spec."""

    labels: Mapping[str, str] = field(default_factory=dict)
    tolerations: Sequence[Mapping[str, str]] = ()

    def usable(self, nodes: Sequence[Node]) -> list[Node]:
        """Return the nodes that accept the pod, now or later.

        Kubernetes' own taints don't matter, because they are temporary: such a node is lost, new or being drained.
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
    """Return whether a toleration matches a taint. The parts that it leaves out match everything."""
    compared = ("key", "effect") if toleration.get("operator") == "Exists" else ("key", "effect", "value")
    return all(toleration[part] == taint.get(part, "") for part in compared if part in toleration)


def member_limits(spread: str, members: int) -> dict[str, int]:
    """Return how many members the setting `spread` allows in one failure domain, by the label of the domains."""
    return {"required": {HOSTNAME: 1}, "zones": {ZONE: members // 2}}.get(spread, {})


def labels_of(node: Node) -> Mapping[str, str]:
    return node.get("metadata", {}).get("labels") or {}


def parse_filter(node_selector: str, tolerations: str) -> NodeFilter:
    """Return the filter that these two settings describe. Raises ValueError if one is invalid."""
    return NodeFilter(parse_labels(node_selector), parse_tolerations(tolerations))


def parse_labels(text: str) -> dict[str, str]:
    """Read labels as `kubectl label` takes them: `pool=db disk=ssd`. Raises ValueError if they are invalid."""
    labels: dict[str, str] = {}
    for key, value in _parse_list(text, _LABEL):
        if labels.setdefault(key, value) != value:
            raise ValueError(f"{key} has two values")
    return labels


def parse_tolerations(text: str) -> list[dict[str, str]]:
    """Return tolerations for taints as `kubectl taint` takes them: `dedicated=db:NoSchedule`.

    Without a value or an effect, any is tolerated. Raises ValueError if the taints are invalid.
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
