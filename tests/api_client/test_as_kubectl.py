"""One table of kubeconfigs: chaosd reaches the same server as kubectl, as the same user.

The real kubectl takes part. Rules: https://kubernetes.io/docs/concepts/configuration/
organize-cluster-access-kubeconfig/, and client-go where that is silent.
"""

import base64
import json
import os
import re
import subprocess
from collections.abc import Iterator, Mapping
from pathlib import Path
from string import Template
from typing import Any, NamedTuple

import pytest

from chaosd.api_client.transport import ApiServer
from chaosd.calls import CallFailed
from tests.api_client.kubeconfigs import Json, kubeconfig
from tests.api_client.recorder import Recorder, Seen
from tests.support.etcd_members.authority import Authority

V1 = "client.authentication.k8s.io/v1"
BETA = "client.authentication.k8s.io/v1beta1"


class Case(NamedTuple):
    """Files by name ($NAMES stand for what a test run has), and how they are pointed at.

    ``refused``: there is no way to the server.
    """

    files: Mapping[str, Json | str]
    environ: Mapping[str, str] = {}
    kubeconfig: str = "$HOME/config"
    context: str = ""
    refused: bool = False


def one(
    user: Json | None = None,
    *,
    refused: bool = False,
    environ: Mapping[str, str] = {},
    **cluster: Any,
) -> Case:
    """One file, named by --kubeconfig."""
    return Case({"config": kubeconfig(user, **cluster)}, environ, refused=refused)


def edited(**changes: Any) -> Json:
    """The same file with other top-level keys."""
    return {**kubeconfig(), **{key.replace("_", "-"): value for key, value in changes.items()}}


def named(name: str, current: str = "") -> Json:
    """A file whose cluster, user and context are all called so."""
    return {
        "clusters": [
            {
                "name": name,
                "cluster": {"server": f"$HTTPS/{name}", "certificate-authority-data": "$CA_DATA"},
            }
        ],
        "users": [{"name": name, "user": {"token": name}}],
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
        "current-context": current,
    }


def said(status: Json, version: str) -> str:
    """What a plugin prints."""
    return json.dumps({"apiVersion": version, "kind": "ExecCredential", "status": status})


def plugin(status: Json, version: str = BETA, **more: Any) -> Json:
    """A user whose plugin prints such a credential."""
    script = f"cat <<'END'\n{said(status, version)}\nEND"
    return {"exec": {"apiVersion": version, "command": "sh", "args": ["-c", script], **more}}


def echo(what: str, version: str = V1, **more: Any) -> Json:
    """A user whose token is made by the shell."""
    script = f"printf '{said({'token': '%s'}, version)}' \"$$({what})\""
    return {
        "exec": {
            "apiVersion": version,
            "command": "sh",
            "args": ["-c", script],
            "interactiveMode": "Never",
            **more,
        }
    }


def oidc(token: str) -> Json:
    """A user with an ID token that can't be refreshed."""
    config = {"idp-issuer-url": "$HTTPS", "client-id": "kubernetes", "id-token": token}
    return {"auth-provider": {"name": "oidc", "config": config}}


SCRIPT = f"#!/bin/sh\necho '{said({'token': 'beside'}, BETA)}'\n"
BOTH = {"KUBECONFIG": "$HOME/a:$HOME/b"}
PROXIES = {"HTTPS_PROXY": "$PROXY", "HTTP_PROXY": "$PROXY"}
CERTIFICATE = {"client-certificate": "$CERT", "client-key": "$KEY"}
EMBEDDED = {"client-certificate-data": "$CERT_DATA", "client-key-data": "$KEY_DATA"}

CASES = {
    "token": one(),
    "token in a file, with a line break": Case(
        {"config": kubeconfig({"tokenFile": "token"}), "token": "fr0m-f1le\n"}
    ),
    "token and file": Case(
        {"config": kubeconfig({"token": "old", "tokenFile": "token"}), "token": " n3w\r\n"}
    ),
    "a token with a line break": one({"token": "t\n"}, refused=True),
    "token and missing file": one({"token": "old", "tokenFile": "nothing"}),
    "missing token file": one({"tokenFile": "nothing"}, refused=True),
    "empty token file": Case(
        {"config": kubeconfig({"tokenFile": "token"}), "token": "\n"}, refused=True
    ),
    "password": one({"username": "ann", "password": "pä:ss"}),
    "user null": Case({"config": edited(users=None)}, refused=True),
    "impersonation": one(
        {
            "token": "t",
            "as": "bob",
            "as-groups": ["a, b", "c"],
            "as-uid": "7",
            "as-user-extra": {"Reason/x y": ["1", "2"], "scopes": ["ü"]},
        }
    ),
    "certificate in files": one(CERTIFICATE),
    "embedded certificate": one(EMBEDDED),
    "certificate and token": one({**EMBEDDED, "token": "t"}),
    "certificate without a key": one({"client-certificate": "$CERT"}, refused=True),
    "key without a certificate": one({"client-key": "$KEY", "token": "t"}),
    "authority in a file": one(certificate_authority="$CA", certificate_authority_data=None),
    "an authority in several lines": one(certificate_authority_data="$CA_LINES"),
    "no authority": one(certificate_authority_data=None, refused=True),
    "insecure": one(certificate_authority_data=None, insecure_skip_tls_verify=True),
    "another name": one(server="https://127.0.0.1:$HTTPS_PORT", tls_server_name="localhost"),
    "a wrong name": one(tls_server_name="elsewhere.example", refused=True),
    "a path": one(server="$HTTPS/k8s/clusters/c-1/"),
    "a query": one(server="$HTTPS/a?b=c#d"),
    "plain HTTP": one({"token": "t", "as": "bob"}, server="$HTTP"),
    "plain HTTP and plugin": one(echo("echo x"), server="$HTTP"),
    "no server": one(server="", refused=True),
    "proxy-url": one(
        server="https://api.example:6443/x", proxy_url="$PROXY", tls_server_name="localhost"
    ),
    "proxy-url with a password": one(
        server="https://localhost", proxy_url="http://me:p%40ss@127.0.0.1:$PROXY_PORT"
    ),
    "proxy-url to loopback": one(proxy_url="$PROXY"),
    "proxy-url with NO_PROXY": one(
        server="https://localhost:7", proxy_url="$PROXY", environ={"NO_PROXY": "*"}
    ),
    "proxy-url, plain HTTP": one(
        {"as": "bob", "as-groups": ["a"]}, server="http://api.example/x", proxy_url="$PROXY"
    ),
    "a SOCKS proxy": one(
        server="https://api.example",
        proxy_url="socks5://127.0.0.1:$PROXY_PORT",
        tls_server_name="localhost",
    ),
    "proxy-url of no known kind": one(proxy_url="ftp://127.0.0.1:$PROXY_PORT", refused=True),
    "proxy of the environment": one(
        server="https://api.example", tls_server_name="localhost", environ=PROXIES
    ),
    "small letters": one(
        server="https://api.example",
        tls_server_name="localhost",
        environ={"https_proxy": "127.0.0.1:$PROXY_PORT"},
    ),
    "loopback": one(environ=PROXIES),
    "loopback by address": one(server="https://127.0.0.1:$HTTPS_PORT", environ=PROXIES),
    "loopback by another address": one(server="http://127.0.0.1:$HTTP_PORT", environ=PROXIES),
    "the other scheme's proxy": one(
        server="https://api.invalid", environ={"HTTP_PROXY": "$PROXY"}, refused=True
    ),
    "ALL_PROXY": one(server="https://api.invalid", environ={"ALL_PROXY": "$PROXY"}, refused=True),
    **{
        f"NO_PROXY {text}": one(
            server=f"https://{host}",
            tls_server_name="localhost",
            environ={**PROXIES, "NO_PROXY": text},
            refused=refused,
        )
        for text, host, refused in (
            ("invalid", "a.invalid", True),
            (".invalid", "a.invalid", True),
            ("*.invalid", "a.invalid", True),
            ("a.invalid:8443", "a.invalid", False),
            ("b.invalid", "a.invalid", False),
            ("*", "a.invalid", True),
            ("0.0.0.1:9", "0.0.0.1:9", True),
            ("0.0.0.1:8", "0.0.0.1:9", False),
            ("1.0.0.1", "a.invalid", False),
            ("*:443", "a.invalid", False),
            ("0.0.0.0/8", "0.0.0.1:9", True),
            ("0.0.0.1", "0.0.0.1:9", True),
            ("10.0.0.0/8", "11.0.0.1", False),
        )
    },
    "the first file chooses": Case({"a": named("a", "a"), "b": named("b", "b")}, BOTH, ""),
    "the first that says something": Case({"a": named("a"), "b": named("b", "b")}, BOTH, ""),
    "a context of the other file": Case({"a": named("a", "b"), "b": named("b", "b")}, BOTH, ""),
    "the same names": Case(
        {"a": kubeconfig({"token": "a"}), "b": kubeconfig({"token": "b"}, server="$HTTPS/b")},
        BOTH,
        "",
    ),
    "empty and missing files": Case(
        {"b": "", "c": kubeconfig()}, {"KUBECONFIG": ":$HOME/a:$HOME/b::$HOME/c:"}, ""
    ),
    "comments only": Case({"a": "# nothing\n", "b": kubeconfig()}, BOTH, ""),
    "paths beside their file": Case(
        {
            "a/config": edited(clusters=[]),
            "b/config": kubeconfig({"tokenFile": "token"}),
            "b/token": "b",
            "a/token": "a",
        },
        {"KUBECONFIG": "$HOME/b/config:$HOME/a/config"},
        "",
    ),
    "a broken file among them": Case({"a": "a: [", "b": kubeconfig()}, BOTH, "", refused=True),
    "a list among them": Case({"a": "[]", "b": kubeconfig()}, BOTH, "", refused=True),
    "another kind": Case({"config": edited(kind="ConfigMap")}, refused=True),
    "another version": Case({"config": edited(apiVersion="v2")}, refused=True),
    "the default file": Case({".kube/config": kubeconfig()}, {}, ""),
    "an empty KUBECONFIG": Case({".kube/config": kubeconfig()}, {"KUBECONFIG": ""}, ""),
    "KUBECONFIG and none there": Case(
        {".kube/config": kubeconfig()}, {"KUBECONFIG": "$HOME/nothing"}, "", refused=True
    ),
    "--kubeconfig is one file": Case(
        {"a": kubeconfig(), "b": kubeconfig()}, {}, "$HOME/a:$HOME/b", refused=True
    ),
    "--kubeconfig over KUBECONFIG": Case(
        {"a": named("a", "a"), "b": named("b", "b")}, {"KUBECONFIG": "$HOME/a"}, "$HOME/b"
    ),
    "--kubeconfig that is missing": Case(
        {"a": kubeconfig()}, {"KUBECONFIG": "$HOME/a"}, "$HOME/nothing", refused=True
    ),
    "--context": Case({"a": named("a", "a"), "b": named("b", "b")}, BOTH, "", "b"),
    "--context that is missing": Case({"config": kubeconfig()}, context="y", refused=True),
    "current-context that is missing": Case({"config": edited(current_context="y")}, refused=True),
    "no current-context": Case({"config": edited(current_context="")}, refused=True),
    "a missing user": Case({"config": edited(users=[])}, refused=True),
    "a missing cluster": Case({"config": edited(clusters=[])}, refused=True),
    "a name twice": Case({"config": edited(users=kubeconfig()["users"] * 2)}, refused=True),
    "a number as a token": one({"token": 5}, refused=True),
    "unknown keys, null": Case({"config": {**kubeconfig(), "extensions": None, "more": 1}}),
    "a plugin": one(plugin({"token": "fr0m-plug1n"})),
    "a plugin of v1": one(echo("echo v1")),
    "a plugin that never does": one(plugin({"token": "t"}, interactiveMode="Never")),
    "a plugin's environment": one(
        echo('echo "$$A $$B"', env=[{"name": "A", "value": "1"}, {"name": "B", "value": "2"}]),
        environ={"A": "0"},
    ),
    "plain HTTP and a missing user": Case({"config": {**kubeconfig(server="$HTTP"), "users": []}}),
    "IPv6": one(server="https://[::2]:7/a", environ=PROXIES, tls_server_name="localhost"),
    "what a plugin is told": one(echo('echo "$$KUBERNETES_EXEC_INFO" | base64 -w0')),
    "what a plugin is told of the cluster": one(
        echo('echo "$$KUBERNETES_EXEC_INFO" | base64 -w0', provideClusterInfo=True),
        proxy_url="$PROXY",
        tls_server_name="localhost",
        extensions=[{"name": "client.authentication.k8s.io/exec", "extension": {"audience": "a"}}],
    ),
    "a plugin's certificate": one(
        plugin({"clientCertificateData": "$CERT_JSON", "clientKeyData": "$KEY_JSON"})
    ),
    "a plugin's certificate and token": one(
        plugin({"token": "t", "clientCertificateData": "$CERT_JSON", "clientKeyData": "$KEY_JSON"})
    ),
    "a plugin's certificate without a key": one(
        plugin({"clientCertificateData": "$CERT_JSON"}), refused=True
    ),
    "a plugin without a credential": one(plugin({}), refused=True),
    "a plugin beside the file": Case(
        {
            "d/config": kubeconfig({"exec": {"apiVersion": BETA, "command": "./login"}}),
            "d/login": SCRIPT,
        },
        kubeconfig="$HOME/d/config",
    ),
    "a plugin that is missing": one(
        {"exec": {"apiVersion": BETA, "command": "/nonexistent/plugin"}}, refused=True
    ),
    "a plugin that fails": one({"exec": {"apiVersion": BETA, "command": "false"}}, refused=True),
    "a plugin that prints rubbish": one(
        {"exec": {"apiVersion": BETA, "command": "echo", "args": ["hello"]}}, refused=True
    ),
    "a plugin beside a token": one({**plugin({"token": "t"}), "token": "written"}),
    "oidc": one(oidc("$JWT")),
    "oidc, expired": one(oidc("$OLD_JWT"), refused=True),
    "oidc without a JSON Web Token": one(oidc("opaque"), refused=True),
    "oidc beside a token": one({**oidc("$JWT"), "token": "written"}),
    "oidc beside a certificate": one({**oidc("$JWT"), **CERTIFICATE}),
    "oidc over plain HTTP": one(oidc("$JWT"), server="$HTTP", certificate_authority_data=None),
    "gcp": one({"auth-provider": {"name": "gcp", "config": {"access-token": "t"}}}, refused=True),
}


@pytest.fixture(scope="module")
def world(
    tmp_path_factory: pytest.TempPathFactory,
) -> Iterator[tuple[dict[str, str], tuple[Recorder, ...]]]:
    """What $NAMES stand for, and the servers."""
    folder = tmp_path_factory.mktemp("tls")
    authority = Authority(folder)
    server, client = authority.issue("server"), authority.issue("client")

    def data(path: Path) -> str:
        return base64.b64encode(path.read_bytes()).decode()

    def jwt(end: int) -> str:
        parts = ({"alg": "none"}, {"exp": end})
        coded = [
            base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=")
            for part in parts
        ]
        return ".".join([*coded, "c2ln"])

    with (
        Recorder(server) as https,
        Recorder(server, secure=False) as http,
        Recorder(server, secure=False) as proxy,
    ):
        yield (
            {
                "HTTPS": f"https://localhost:{https.server_port}",
                "HTTPS_PORT": str(https.server_port),
                "HTTP": f"http://localhost:{http.server_port}",
                "HTTP_PORT": str(http.server_port),
                "PROXY": f"http://127.0.0.1:{proxy.server_port}",
                "PROXY_PORT": str(proxy.server_port),
                "CA": str(authority.ca),
                "CA_DATA": data(authority.ca),
                "CA_LINES": re.sub("(.{76})", r"\1\\n", data(authority.ca)),
                "CERT": str(client.cert),
                "KEY": str(client.key),
                "CERT_DATA": data(client.cert),
                "KEY_DATA": data(client.key),
                "CERT_JSON": client.cert.read_text().replace("\n", "\\\\n"),
                "KEY_JSON": client.key.read_text().replace("\n", "\\\\n"),
                "JWT": jwt(4_000_000_000),
                "OLD_JWT": jwt(1_000_000_000),
            },
            (https, http, proxy),
        )


@pytest.mark.realtime
@pytest.mark.parametrize("case", CASES.values(), ids=CASES.keys())
def test_chaosd_connects_as_kubectl_does(
    case: Case, world: Any, kubectl: str, tmp_path: Path
) -> None:
    """The same server, user and headers, or no way for both."""
    names, recorders = world
    names = {**names, "HOME": str(tmp_path)}

    def filled(text: str) -> str:
        return Template(text).substitute(names)

    for name, content in case.files.items():
        path = tmp_path / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(filled(content if isinstance(content, str) else json.dumps(content)))
        path.chmod(0o700)
    environ = {"PATH": os.environ["PATH"], "HOME": str(tmp_path)}
    environ |= {key: filled(text) for key, text in case.environ.items()}
    file = filled(case.kubeconfig)

    def asked() -> list[Seen]:
        requests = [seen for recorder in recorders for seen in recorder.seen]
        for recorder in recorders:
            recorder.seen.clear()
        return [seen for seen in dict.fromkeys(requests) if seen.path.endswith("/api")]

    flags = [f"--kubeconfig={file}"] if file else []
    flags += [f"--context={case.context}"] if case.context else []
    done = subprocess.run(
        [kubectl, "api-versions", *flags],
        env=environ,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    theirs = asked()
    transport = ApiServer(file or None, case.context or None, environ)
    refusal = ""
    try:
        transport.send("GET", "/api", (), {}, None, 5.0)
    except CallFailed as error:
        refusal = str(error)
    transport.close()
    ours = asked()
    assert ours == theirs, f"kubectl: {done.stderr}\nchaosd: {refusal}"
    assert (theirs == []) is case.refused, done.stderr
    assert len(theirs) <= 1
