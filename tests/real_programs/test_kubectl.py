"""Our Kubernetes client must interpret a kubeconfig as kubectl does, so both must send the same requests."""

import base64
import json
import os
import ssl
import subprocess
import sys
import threading
from contextlib import ExitStack, contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from ha_counter.errors import CommandError
from ha_counter.kube.objects import named
from tests.app.identities import Identities
from tests.socks_proxy import socks_proxy
from tools.kube.kube import Kube

# The server's responses, by path suffix. All other requests get 403.
ANSWERS = {
    "/api": {"kind": "APIVersions", "versions": ["v1"]},
    "/apis": {"kind": "APIGroupList", "groups": []},
    "/api/v1": {"groupVersion": "v1", "resources": [{"name": "pods", "kind": "Pod", "namespaced": True, "verbs": []}]},
    "/pods/web": {"apiVersion": "v1", "kind": "Pod", "spec": {"containers": [{}]}, "status": {"phase": "Running"}},
}

# An exec credential plugin. Its token consists of its argument, $SUFFIX and the name of its working directory.
PLUGIN = """#!/bin/sh
printf '{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": {"token": "%s"}}' \
    "$1$SUFFIX-$(basename "$(pwd -P)")"
"""


# An exec credential plugin that returns the client certificate from the plugin's own folder.
CERTIFICATE_PLUGIN = f"""#!{sys.executable}
import json, pathlib
files = {{"clientCertificateData": "user.crt", "clientKeyData": "user.key"}}
status = {{field: pathlib.Path(__file__).with_name(name).read_text() for field, name in files.items()}}
print(json.dumps({{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": status}}))
"""


def config(name, *, current=True, cluster=None, user=None, namespace=""):
    """Return a kubeconfig with one context. Its server's path and its user's token are its name."""
    cluster = {"server": f"HTTPS/{name}", "certificate-authority": "ca.crt"} | (cluster or {})
    return {
        "apiVersion": "v1",
        "kind": "Config",
        **({"current-context": name} if current else {}),
        "contexts": [{"name": name, "context": {"cluster": name, "user": name, "namespace": namespace}}],
        "clusters": [{"name": name, "cluster": cluster}],
        "users": [{"name": name, "user": {"token": name} if user is None else user}],
    }


def plugin(command, **fields):
    protocol = {"apiVersion": "client.authentication.k8s.io/v1", "interactiveMode": "Never"}
    return {"exec": {**protocol, "command": command, "args": ["plugin"], **fields}}


def part(content, *keys):
    return {key: content[key] for key in keys}


STAGING, PROD = config("staging"), config("prod")
INLINE = yaml.safe_dump(config("prod", cluster={"certificate-authority": "", "insecure-skip-tls-verify": True}))
CERTIFICATE = {"client-certificate": "user.crt", "client-key": "user.key"}
BEHIND_BASTION = {"server": "https://api.invalid/prod", "tls-server-name": "etcd0"}
IMPERSONATION = {"as": "jürgen", "as-uid": "7", "as-groups": ["a", "b"], "as-user-extra": {"x.io/y": ["1", "2"]}}

# Test cases, each a list of the files in KUBECONFIG. Each file is written to its own folder, and None stands for a
# missing file. The fixture `judge` replaces uppercase placeholders such as HTTPS.
KUBECONFIGS = {
    "first current context": [STAGING, PROD],
    "empty and missing files": ["", None, "# nothing\n", STAGING],
    "empty current context": [PROD | {"current-context": ""}, STAGING],
    "current context of another file": [{"current-context": "prod"}, STAGING, PROD],
    "first entries": [STAGING, config("staging", cluster={"server": "HTTPS/2"}, user={"as": "2"}, namespace="two")],
    "entries in several files": [part(STAGING, "current-context", "contexts"), part(STAGING, "users"), STAGING],
    "final separator": [f"{INLINE}---\n"],
    "second document": [f"{INLINE}---\ncurrent-context: gone\n"],
    "trailing tabs": [INLINE.replace("\n", "\t\n")],
    "JSON with tabs": [json.dumps(yaml.safe_load(INLINE), indent="\t")],
    "namespace": [config("prod", namespace="shop")],
    "impersonation": [config("prod", user={"token": "t", **IMPERSONATION})],
    "certificate": [config("prod", user=CERTIFICATE)],
    "certificate and token": [config("prod", user={"token": "t", **CERTIFICATE})],
    "certificate as data": [config("prod", user={"client-certificate-data": "CERT", "client-key-data": "KEY"})],
    "empty data": [config("prod", cluster={"certificate-authority-data": ""}, user={"token": "", **CERTIFICATE})],
    "token file with newline": [{}, config("prod", user={"tokenFile": "token"})],
    "token and token file": [config("prod", user={"token": "t", "tokenFile": "token"})],
    "password": [config("prod", user={"username": "me", "password": "sesame"})],
    "plugin beside its file": [{}, config("prod", user=plugin("./plugin", env=[{"name": "SUFFIX", "value": "2"}]))],
    "plugin with certificate": [config("prod", user=plugin("./certificate-plugin"))],
    "plugin and token": [config("prod", user={"token": "t", **plugin("./plugin")})],
    "plugin and certificate": [config("prod", user={**CERTIFICATE, **plugin("./plugin")})],
    "no verification": [config("prod", cluster={"certificate-authority": "", "insecure-skip-tls-verify": True})],
    "server's name": [config("prod", cluster={"tls-server-name": "etcd0"})],
    "server without scheme": [config("prod", cluster={"server": "ADDRESS"})],
    "token without TLS": [config("prod", cluster={"server": "PLAIN/prod"}, user={"token": "t", "as": "me"})],
    "SOCKS proxy": [config("prod", cluster=BEHIND_BASTION | {"proxy-url": "SOCKS"})],
    "proxy": [config("prod", cluster={"server": "http://127.0.0.1:1", "proxy-url": "PLAIN"})],
}

# Kubeconfigs with which neither kubectl nor our client sends a request.
REFUSED = {
    "no current context": [config("prod", current=False)],
    "unknown current context": [{"current-context": "gone"}, PROD],
    "invalid file": [PROD, "contexts: ["],
    "failing plugin": [config("prod", user=plugin("false"))],
    "wrong server's name": [config("prod", cluster={"tls-server-name": "other"})],
    "unknown authority": [config("prod", cluster={"certificate-authority": ""})],
}


@contextmanager
def recording_server(requests, tls=None):
    class Handler(BaseHTTPRequestHandler):
        def answer(self):
            path = self.path.partition("?")[0]
            if "/pods/web" in path:
                names = {name.lower() for name in self.headers if name.lower().startswith(("auth", "impersonate-"))}
                login = {name: self.headers.get_all(name) for name in names}
                certificate = tls and self.connection.getpeercert()
                requests[path] = login, certificate and certificate["subject"]
            content = next((content for end, content in ANSWERS.items() if path.endswith(end)), None)
            if path.endswith("/pods/web"):
                content = content | named("Pod", path.split("/")[-3], "web")
            body = json.dumps(content or {"kind": "Status", "message": "refused"}).encode()
            self.send_response_only(200 if content else 403)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_POST = do_CONNECT = answer  # noqa: N815 - http.server's names

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


@pytest.fixture
def judge(kubectl_program, tmp_path, monkeypatch):
    """Return a function that takes the files of KUBECONFIG, and returns the requests of kubectl, and ours."""
    identities, requests = Identities(tmp_path), {}
    own, user = identities.make("root"), identities.make("stranger")
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=own.authorities)
    tls.verify_mode = ssl.CERT_OPTIONAL
    tls.load_cert_chain(own.certificate, own.key)
    beside = {"ca.crt": own.authorities, "user.crt": user.certificate, "user.key": user.key}
    beside = {name: file.read_text() for name, file in beside.items()}
    beside |= {"token": "in-file\n", "plugin": PLUGIN, "certificate-plugin": CERTIFICATE_PLUGIN}
    monkeypatch.chdir(tmp_path)

    def write(number, content, values):
        file = Path(str(number), "config")
        file.parent.mkdir()
        if content is not None:
            text = content if isinstance(content, str) else yaml.safe_dump(content)
            for word, value in values.items():
                text = text.replace(f": {word}", f": {value}").replace(f': "{word}', f': "{value}')
            file.write_text(text, encoding="utf-8")
        for name, text in beside.items() if isinstance(content, dict) and content else ():
            file.with_name(name).write_text(text)
            file.with_name(name).chmod(0o700)
        return str(file)

    def kubectl(*flags):
        for words in (["exec", "web", "--", "date"], ["port-forward", "web", ":80"]):
            subprocess.run([kubectl_program, *flags, *words], stdin=subprocess.DEVNULL, capture_output=True, timeout=60)

    def ours(context, kubeconfig):
        with suppress(CommandError):
            kube = Kube(context, kubeconfig)
            namespace = kube.context.namespace or "default"
            kube.get(named("Pod", namespace, "web"))
            for call in (
                lambda: kube.execute(namespace, "web", "app", ["date"]),
                lambda: kube.forward(namespace, "web", 80),
            ):
                with pytest.raises(CommandError):
                    call()

    def judge(files, context="", kubeconfig=""):
        paths = [write(number, content, values) for number, content in enumerate(files)]
        monkeypatch.setenv("KUBECONFIG", os.pathsep.join(paths))
        kubectl(f"--context={context}", f"--kubeconfig={kubeconfig}")
        of_kubectl = requests.copy()
        requests.clear()
        ours(context, kubeconfig)
        return SimpleNamespace(kubectl=of_kubectl, ours=requests)

    with ExitStack() as stack:
        address, plain = (stack.enter_context(recording_server(requests, each)) for each in (tls, None))
        values = {"HTTPS": f"https://{address}", "ADDRESS": plain, "PLAIN": f"http://{plain}"}
        values["SOCKS"] = stack.enter_context(socks_proxy({("api.invalid", 443): address}))
        for word, file in (("CERT", user.certificate), ("KEY", user.key)):
            values[word] = base64.b64encode(file.read_bytes()).decode()
        yield judge


@pytest.mark.parametrize("name", KUBECONFIGS)
def test_kubeconfig_is_interpreted_like_kubectl(judge, name):
    requests = judge(KUBECONFIGS[name])

    assert requests.ours == requests.kubectl
    assert len(requests.ours) == (1 if name == "proxy" else 3)  # this proxy opens no tunnels


@pytest.mark.parametrize("flag", [{"context": "prod"}, {"kubeconfig": "1/config"}])
def test_flags_are_interpreted_like_kubectl(judge, flag):
    requests = judge([STAGING, PROD], **flag)

    assert requests.ours == requests.kubectl
    assert "/prod/api/v1/namespaces/default/pods/web/exec" in requests.ours


@pytest.mark.parametrize("name", REFUSED)
def test_kubeconfig_that_kubectl_refuses_is_refused(judge, name):
    requests = judge(REFUSED[name])

    assert requests.ours == requests.kubectl == {}
