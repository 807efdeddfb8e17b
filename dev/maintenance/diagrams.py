"""`make graph`: draw the dev stack's resources, and its network connections, with Graphviz. Needs no cluster."""

import hashlib
import re
import shutil
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

import pulumi

from ha_counter.errors import CommandError
from ha_counter.names import PORTS
from ha_counter.resources.network_policies import CLIENTS
from ops import stack_config
from ops.engine.listing import Listing, list_resources
from ops.stack_config import PROJECT_FOLDER
from tools import files
from tools.arguments import Parser

# The fill and border color of each component. The first entry is the default.
COLORS = {
    "": ("#f0f4f8", "#829ab1"),
    "Backup": ("#e6fffa", "#0f766e"),
    "Controller": ("#fde8ec", "#ba2d4b"),
    "Counter": ("#e3f9e5", "#31b237"),
    "EtcdCluster": ("#ede7f6", "#5e35b1"),
    "EtcdEndpoints": ("#ede7f6", "#5e35b1"),
    "Images": ("#fef3e2", "#bc6c25"),
    "NfsServer": ("#e6fffa", "#0f766e"),
    "NfsVolume": ("#e6fffa", "#0f766e"),
}

STYLE = """
  graph [fontname="Helvetica,Arial,sans-serif" fontsize=16 labelloc=t pad=0.3 nodesep=0.4 ranksep=0.5]
  node [fontname="Helvetica,Arial,sans-serif" fontsize=12 shape=box style=rounded color="#829ab1"]
  edge [fontname="Helvetica,Arial,sans-serif" fontsize=11 fontcolor="#52606d" color="#486581" arrowsize=0.7]
"""

NAME_LABEL = "app.kubernetes.io/name"  # the label that names a pod's workload


def main() -> None:
    if shutil.which("dot") is None:
        raise CommandError(
            "there is no `dot` on PATH: install Graphviz (`apt install graphviz`, `brew install graphviz`)"
        )
    for name, graph in graphs(list_resources(stack_config.load("dev", {}))).items():
        # `tred` removes each arrow whose two ends are also connected by a longer path.
        command = "tred | dot -Tsvg" if name == "resources" else "dot -Tsvg"
        svg = subprocess.run(
            command, shell=True, input=graph, stdout=subprocess.PIPE, encoding="utf-8", check=True
        ).stdout
        files.write(PROJECT_FOLDER / "docs" / f"{name}.svg", svg)


def graphs(listing: Listing) -> dict[str, str]:
    """Return the DOT source of both diagrams, by name."""
    return {"resources": resources(listing), "architecture": architecture(listing)}


def resources(listing: Listing) -> str:
    """Return the diagram of the resources: a card for each component, with arrows to those created after it."""
    by_urn = {resource.urn: resource for resource in listing.resources}
    card_urns = {urn: each.options.parent if each.options.parent in by_urn else urn for urn, each in by_urn.items()}
    cards = []
    for urn in dict.fromkeys(card_urns.values()):
        children = [each for each in by_urn.values() if card_urns[each.urn] == urn != each.urn]
        kind = _type_name(by_urn[urn].type)
        rows = [(f"<b>{by_urn[urn].name}</b>", kind), *((_type_name(each.type), each.name) for each in children)]
        cards.append(
            _card(urn, kind, [f'<td align="left">{left}</td><td align="right">{right}</td>' for left, right in rows])
        )
    arrows = {
        (card_urns[before], card_urns[urn]): ()
        for urn, resource in by_urn.items()
        for before in resource.options.dependencies
        if card_urns[before] != card_urns[urn]
    }
    return _graph("The resources, in the order in which they are created", cards, arrows)


def architecture(listing: Listing) -> str:
    """Return the diagram of the workloads, their volumes, and the ports at which they reach one another."""
    components = {resource.urn: _type_name(resource.type) for resource in listing.resources}
    descriptions = {each.__name__: each.__doc__ or "" for each in pulumi.ComponentResource.__subclasses__()}
    cards = ["clients"]
    arrows: dict[tuple[str, str], list[str]] = defaultdict(list)
    for server, ports in CLIENTS.items():
        # The `metrics` port is open to everyone, so it gets no arrows.
        for port in [each for each in ports if each != "metrics"]:
            for client in ports[port]:
                arrows[client, server].append(f"{port} {PORTS[server][port]}")
    for resource in reversed(listing.resources):  # client-facing workloads first
        item, spec = resource.inputs, resource.inputs.get("spec", {})
        match item.get("kind"):
            case "Deployment" | "StatefulSet":
                name, component = spec["selector"]["matchLabels"][NAME_LABEL], components[resource.options.parent]
                pods = spec.get("replicas", 1)
                lines = [
                    f"<b>{name}</b>",
                    re.split(r"\.|, because", descriptions[component])[0],
                    f"{item['kind']} {item['metadata']['name']}: {pods} pod{'s' if pods > 1 else ''}",
                ]
                cards.append(_card(name, component, [f"<td>{line}</td>" for line in lines]))
                for claim in spec.get("volumeClaimTemplates", []):
                    size = claim["spec"]["resources"]["requests"]["storage"]
                    arrows[name, f"volume of {size}"].append("each pod" if pods > 1 else "")
            case "Service" if spec.get("type") == "NodePort":
                address = f"{item['metadata']['name']}: port {spec['ports'][0]['nodePort']} of each node"
                arrows["clients", spec["selector"][NAME_LABEL]].append(address)
            case "PersistentVolume":
                arrows["etcd-backup", "nfs"].append(f"mounts {spec['nfs']['path']}")
            case "Role":
                kinds = dict.fromkeys(kind for rule in item["rules"] for kind in rule["resources"])
                arrows[item["metadata"]["name"], "Kubernetes API"] += kinds
    return _graph("Connections between the components", cards, arrows)


def _type_name(type_: str) -> str:
    return "Provider" if type_.startswith("pulumi:providers:") else type_.rpartition(":")[2]


def _card(key: str, component: str, rows: Iterable[str]) -> str:
    fill, border = COLORS.get(component, COLORS[""])
    lines = "".join(f"<tr>{row}</tr>" for row in rows)
    return (
        f'"{key}" [shape=plain label=<<table border="1" cellborder="0" cellspacing="2" cellpadding="3" style="rounded" '
        f'bgcolor="{fill}" color="{border}">{lines}</table>>]'
    )


def _graph(title: str, cards: Sequence[str], arrows: Mapping[tuple[str, str], Sequence[str]]) -> str:
    """Return a diagram's DOT source. `arrows` maps each arrow's start and end to the lines of its label."""
    lines = [f'label="{title}\\n "', *cards]
    for (start, end), texts in sorted(arrows.items()):
        label = "".join(f"&nbsp;&nbsp;&nbsp;{text}\\l" for text in texts)
        lines.append(f'"{start}" -> "{end}" [label="{label}"]')
    body = "\n  ".join([STYLE, *lines, ""])
    # The ID is a hash of the diagram, so that a test can detect an outdated file in docs/.
    return f'digraph {{\n  id="{hashlib.sha256(body.encode()).hexdigest()}"{body}}}\n'


if __name__ == "__main__":
    sys.exit(Parser(prog="python -m maintenance.diagrams", description=__doc__).run(lambda _: main()))
