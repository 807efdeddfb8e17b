"""The cluster's own Docker engine, which builds images, and its registry, from which the nodes pull them."""

from ha_counter.errors import CommandError
from local.docker_images import docker_client
from local.layout import Layout
from local.machine import cgroups, daemons, host
from tools import files
from tools.ports import answers_ok, is_taken


def start(layout: Layout) -> None:
    """Start the Docker engine and the registry if they are not running.

    Raises CommandError if they do not respond in time, or if another program uses the registry's port.
    """
    port = layout.registry_port
    if is_taken(port) and not cgroups.process_ids(daemons.group(layout, "registry")):
        raise CommandError(f"port {port} is taken, but the cluster's registry needs it. Stop the program that uses it")
    config = layout.state_folder / "registry.yaml"
    files.write(
        config,
        f"""\
version: 0.1
log: {{level: warn, accesslog: {{disabled: true}}}}
storage: {{filesystem: {{rootdirectory: {layout.cache}/registry}}, delete: {{enabled: true}}}}
http: {{addr: "127.0.0.1:{port}"}}
""",
    )
    programs: dict[str, list[object]] = {
        "registry": ["docker-registry", "serve", config],
        "dockerd": [
            "dockerd",
            f"--host=unix://{layout.docker_socket}",
            f"--data-root={layout.cache / 'docker'}",
            f"--exec-root={layout.run_folder / 'docker'}",
            f"--pidfile={layout.run_folder / 'docker.pid'}",
            # Containers that build images join the nodes' bridge, which already has forwarding rules.
            f"--bridge={layout.bridge}",
            f"--fixed-cidr={layout.build_network}",
            "--iptables=false",
            "--ip6tables=false",
            # Docker defaults to the systemd driver on cgroup v2, which would require the parent to be a slice.
            "--exec-opt=native.cgroupdriver=cgroupfs",
            f"--cgroup-parent=/{layout.cgroup}/builds",
            "--log-level=warn",
        ],
    }
    folder = layout.state_folder / "docker"
    daemons.start(layout, programs, mounts=host.private_folders(folder, layout.run_folder / "docker-private"))
    url = f"http://{layout.registry}/v2/"
    daemons.wait_until(layout, f"a registry answers at {url}", lambda: answers_ok(url))
    daemons.wait_until(layout, "the Docker engine answers", docker_client)
