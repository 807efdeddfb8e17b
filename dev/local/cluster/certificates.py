"""The cluster's certificates: a CA, the API server's certificate, and an admin certificate for all components.

The components run as root on one machine, so accounts with fewer permissions would protect nothing. Pods have their own
service accounts.
"""

import yaml

from local.layout import Layout
from tools import files
from tools.commands import run

# The command that creates a key and its certificate. Certificates are never renewed, because no test cluster lasts ten
# years.
MAKE = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650"
SIGNED = f"{MAKE} -CA ca.crt -CAkey ca.key -addext basicConstraints=critical,CA:FALSE"


def create(layout: Layout) -> None:
    """Create the certificates, their keys and the kubeconfig, unless they exist."""
    if layout.pki.exists():
        return
    names = ["kubernetes", "kubernetes.default", "kubernetes.default.svc", "kubernetes.default.svc.cluster.local"]
    addresses = [layout.control_plane.address, layout.service_network[1]]
    alt_names = ",".join([*(f"DNS:{name}" for name in names), *(f"IP:{address}" for address in addresses)])
    script = f"""\
set -e
{MAKE} -subj "/CN=ha-counter local authority" -addext keyUsage=critical,keyCertSign -keyout ca.key -out ca.crt
{SIGNED} -subj /CN=kube-apiserver -addext subjectAltName={alt_names} -keyout kube-apiserver.key -out kube-apiserver.crt
{SIGNED} -subj /O=system:masters/CN=ha-counter-admin -keyout admin.key -out admin.crt
# The key that signs service accounts' tokens: RSA, because every client library can verify it.
openssl genrsa -out service-account.key 2048
"""
    with files.staging_folder(layout.pki) as folder:
        run(["sh", "-c", script], cwd=folder)
        files.write(folder / layout.kubeconfig.name, _kubeconfig(layout), mode=0o600)
        folder.rename(layout.pki)


def _kubeconfig(layout: Layout) -> str:
    pki, name = layout.pki, layout.name
    cluster = {"server": layout.api_server, "certificate-authority": f"{pki}/ca.crt"}
    user = {"client-certificate": f"{pki}/admin.crt", "client-key": f"{pki}/admin.key"}
    return yaml.safe_dump(
        {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": name, "cluster": cluster}],
            "users": [{"name": "admin", "user": user}],
            "contexts": [{"name": name, "context": {"cluster": name, "user": "admin"}}],
            "current-context": name,
        }
    )
