"""Get credentials from a kubeconfig's ``exec`` plugin."""

import base64
import math
import os
import shutil
import subprocess
from collections.abc import Mapping
from datetime import datetime
from typing import Any

import msgspec
from msgspec import Struct

from chaosd.api_client.kubeconfig import (
    ClusterEntry,
    ExecConfig,
    KubeconfigError,
    ResolvedContext,
    convert_to,
)
from chaosd.http import UNREADABLE


class Credential(Struct):
    """A plugin's result. ``certificate`` includes its key; ``until`` is in Unix seconds."""

    token: str
    certificate: bytes
    until: float


class _Status(Struct, rename="camel", frozen=True):
    token: str = ""
    client_certificate_data: str = ""
    client_key_data: str = ""
    expiration_timestamp: datetime | None = None


class _Answer(Struct):
    status: _Status = _Status()


def run_plugin(entry: ResolvedContext, environ: Mapping[str, str], timeout: float) -> Credential:
    """Run the credential plugin. Its stderr goes to the user's terminal."""
    plugin = entry.plugin or ExecConfig()
    name = f"the credential plugin {plugin.command}"
    program = shutil.which(plugin.command, path=environ.get("PATH"))
    if program is None:
        hint = " ".join(plugin.install_hint.split())
        problem = f"{name} is not installed"
        raise KubeconfigError(f"{problem}: {hint}" if hint else problem)
    terminal = plugin.interactive_mode != "Never" and os.isatty(0)
    spec = {"cluster": _cluster_info(entry.cluster)} if plugin.provide_cluster_info else {}
    request = {"kind": "ExecCredential", "apiVersion": plugin.api_version}
    info = msgspec.json.encode({**request, "spec": {**spec, "interactive": terminal}}).decode()
    plugin_environ = {
        variable.get("name", ""): variable.get("value", "") for variable in plugin.env
    }
    try:
        process = subprocess.run(
            [program, *plugin.args],
            env={**environ, **plugin_environ, "KUBERNETES_EXEC_INFO": f"{info}\n"},
            stdin=None if terminal else subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            timeout=None if terminal else timeout,
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise KubeconfigError(f"{name} gave no answer within {timeout:g} s") from None
    if process.returncode:
        raise KubeconfigError(f"{name} failed with exit code {process.returncode}")
    try:
        printed = msgspec.json.decode(process.stdout)
    except UNREADABLE:
        raise KubeconfigError(f"{name} answered with something other than JSON") from None
    answer = convert_to(printed, _Answer, name)
    status = answer.status
    certificate = status.client_certificate_data
    key = status.client_key_data
    if bool(certificate) != bool(key) or not (certificate or status.token):
        raise KubeconfigError(f"{name} answered without a token, or a certificate and its key")
    expiry = status.expiration_timestamp
    pem = f"{certificate}\n{key}".encode() if certificate else b""
    return Credential(status.token, pem, expiry.timestamp() if expiry else math.inf)


def _cluster_info(cluster: ClusterEntry) -> dict[str, Any]:
    """Build the cluster information that a plugin gets with ``provideClusterInfo``."""
    extension = "client.authentication.k8s.io/exec"
    config = [
        entry.get("extension") for entry in cluster.extensions if entry.get("name") == extension
    ]
    fields = {
        "server": cluster.server,
        "tls-server-name": cluster.tls_server_name,
        "insecure-skip-tls-verify": cluster.insecure_skip_tls_verify,
        "certificate-authority-data": base64.b64encode(cluster.authority).decode(),
        "proxy-url": cluster.proxy_url,
        "disable-compression": cluster.disable_compression,
    }
    info = {key: value for key, value in fields.items() if value}
    return {**info, "config": config[0] if config else None}
