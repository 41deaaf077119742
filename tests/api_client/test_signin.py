"""Signing in: error messages without secrets, and how long credentials are cached.

Which kubeconfig means what is in test_as_kubectl.py.
"""

import json
import os
import sys
from base64 import urlsafe_b64encode
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from chaosd.api_client.transport import ApiServer, ClusterAddress
from chaosd.calls import SignInFailed
from chaosd.http import as_file
from tests.support.etcd_members.authority import Authority
from tests.support.waiting import PATIENCE

SECRET = "s3cr3t-t0k3n"
V1 = "client.authentication.k8s.io/v1"
LATER = 1_800_000_000


def kubeconfig(path: Path, server: str = "https://127.0.0.1:1001", **user: Any) -> str:
    content = {
        "clusters": [{"name": "one", "cluster": {"server": server}}],
        "users": [{"name": "me", "user": user or {"token": SECRET}}],
        "contexts": [
            {"name": "first", "context": {"cluster": "one", "user": "me"}},
            {"name": "second", "context": {"cluster": "two", "user": "me"}},
        ],
        "current-context": "first",
    }
    path.write_text(json.dumps(content))
    return str(path)


def edited(path: Path, **changes: Any) -> str:
    content = json.loads(Path(kubeconfig(path)).read_text())
    path.write_text(json.dumps({**content, **changes}))
    return str(path)


def authorization(sign_in: ApiServer) -> str:
    return dict(sign_in.login().headers)["Authorization"]


def service_account(folder: Path) -> Path:
    Authority(folder)
    (folder / "token").write_text(f"{SECRET}\n")
    (folder / "namespace").write_text("chaosd\n")
    return folder


@pytest.mark.parametrize(
    ("host", "server"), [("10.0.0.1", "https://10.0.0.1:443"), ("fd00::1", "https://[fd00::1]:443")]
)
def test_a_pod_uses_its_service_account(tmp_path: Path, host: str, server: str) -> None:
    """Its token is read again when the kubelet has renewed it."""
    folder = service_account(tmp_path)
    environ = {"KUBERNETES_SERVICE_HOST": host, "KUBERNETES_SERVICE_PORT": "443"}
    item = ApiServer(environ=environ, service_account=folder)
    assert item.in_cluster
    assert item.where() == ClusterAddress(server, "")
    assert item.namespace() == "chaosd"
    assert authorization(item) == f"Bearer {SECRET}"
    (folder / "token").write_text("renewed")
    assert authorization(item) == "Bearer renewed"
    (folder / "token").unlink()
    assert authorization(item) == "Bearer renewed"


def test_a_token_names_its_service_account(tmp_path: Path) -> None:
    """For commands that people are to give; one that is no JWT names nobody."""
    folder = service_account(tmp_path)
    assert ApiServer(environ={}, service_account=folder).account() == ""
    claims = urlsafe_b64encode(b'{"aud":["x"],"sub":"system:serviceaccount:ops:killer"}')
    (folder / "token").write_text(f"e30.{claims.decode().rstrip('=')}.x")
    assert ApiServer(environ={}, service_account=folder).account() == "ops:killer"


def test_a_pod_with_a_kubeconfig_uses_that(tmp_path: Path) -> None:
    """As kubectl there does; one that selects no context leaves it to the service account."""
    environ = {"KUBECONFIG": kubeconfig(tmp_path / "config"), "KUBERNETES_SERVICE_HOST": "10.0.0.1"}
    assert not ApiServer(environ=environ).in_cluster
    edited(tmp_path / "config", **{"current-context": ""})
    assert ApiServer(environ=environ).in_cluster
    assert ApiServer(environ={**environ, "KUBECONFIG": "/nothing"}).in_cluster
    assert not ApiServer(context="first", environ=environ).in_cluster


def test_a_pod_without_a_token_is_told_so(tmp_path: Path) -> None:
    """automountServiceAccountToken: false is a common reason."""
    Authority(tmp_path)
    environ = {"KUBERNETES_SERVICE_HOST": "10.0.0.1", "KUBERNETES_SERVICE_PORT": "443"}
    with pytest.raises(SignInFailed, match=r"service account: there is no token in .*/token$"):
        ApiServer(environ=environ, service_account=tmp_path).login()


def test_outside_a_cluster_there_is_no_namespace(tmp_path: Path) -> None:
    """A laptop has no service account."""
    assert ApiServer(environ={}, service_account=tmp_path).namespace() is None


def test_another_context_that_is_selected_meanwhile_changes_nothing(tmp_path: Path) -> None:
    """A running chaosd never moves to another cluster."""
    path = tmp_path / "config"
    now = [100.0]
    item = ApiServer(kubeconfig(path), environ={}, now=lambda: now[0])
    item.login()
    kubeconfig(path, server="https://127.0.0.1:1002")
    item.invalidate_credentials()
    now[0] += 3600
    assert item.where().server == "https://127.0.0.1:1001"


def test_embedded_certificates_are_never_written_to_disk() -> None:
    """The root file system of chaosd's pod is read-only."""
    with as_file(b"x") as name:
        assert Path(name).read_bytes() == b"x"
        in_memory = os.path.realpath(name).startswith(("/memfd:", "/dev/shm/"))
        assert in_memory or sys.platform != "linux"


# ---- credential plugins


def plugin(tmp_path: Path, script: str, **more: Any) -> str:
    """A kubeconfig whose plugin is this shell script."""
    reported = {
        "apiVersion": V1,
        "command": "sh",
        "args": ["-c", script],
        "interactiveMode": "Never",
    }
    return kubeconfig(tmp_path / "config", exec={**reported, **more})


def counting(folder: Path, seconds: float) -> str:
    """A plugin whose token is how often it ran, good until so many seconds after LATER."""
    end = datetime.fromtimestamp(LATER + seconds, UTC).isoformat()
    status = {"token": "%s", "expirationTimestamp": end}
    output = json.dumps({"apiVersion": V1, "status": status})
    return plugin(folder, f"echo >> {folder}/runs; printf '{output}' $(wc -l < {folder}/runs)")


def test_a_plugin_runs_again_when_its_token_has_expired_or_was_refused(tmp_path: Path) -> None:
    """Not for each request, however short its tokens live; not for each refusal either."""
    now = [float(LATER)]
    item = ApiServer(counting(tmp_path, 60), environ={"PATH": os.defpath}, now=lambda: now[0])
    assert [authorization(item) for _ in range(3)] == ["Bearer 1"] * 3
    now[0] += 20
    item.invalidate_credentials()
    assert authorization(item) == "Bearer 1"
    now[0] += 20
    assert authorization(item) == "Bearer 2"
    assert authorization(item) == "Bearer 2"
    now[0] += 20
    assert authorization(item) == "Bearer 3"


@pytest.mark.parametrize(
    ("user", "words"),
    [
        ({"command": "aws", "installHint": "brew\ninstall"}, "aws is not installed: brew install"),
        ({"args": ["-c", "exit 3"]}, "the credential plugin sh failed with exit code 3"),
        ({"args": ["-c", "echo hello"]}, "something other than JSON"),
        ({"args": ["-c", r"""printf '"\377"'"""]}, "something other than JSON"),
        ({"args": ["-c", "printf %200000s | tr ' ' '['"]}, "something other than JSON"),
        ({"args": ["-c", "echo '{}'"]}, "answered without a token, or a certificate"),
    ],
)
def test_a_plugin_that_fails_is_reported(tmp_path: Path, user: dict[str, Any], words: str) -> None:
    """In one sentence, with the kubeconfig that names it."""
    path = plugin(tmp_path, "", **user)
    with pytest.raises(SignInFailed, match="can't sign in with the kubeconfig") as failed:
        ApiServer(path, environ={"PATH": "/bin"}).login()
    assert words in str(failed.value)
    assert path in str(failed.value)


def test_a_plugin_that_hangs_is_ended(tmp_path: Path) -> None:
    """Also when it has started something that keeps its output open."""
    item = ApiServer(
        plugin(tmp_path, "sleep 60 & sleep 60"), environ={"PATH": "/bin"}, patience=0.2
    )
    with pytest.raises(SignInFailed, match=r"gave no answer within 0\.2 s"):
        item.login()


def test_a_signed_in_thread_does_not_wait_for_others(tmp_path: Path) -> None:
    """The plugin of another thread may take a minute, and no kill may be sent so late."""
    with ThreadPoolExecutor(1) as another:

        def asked_while_signing_in() -> float:
            assert another.submit(first.where).result(PATIENCE) == first.where()
            return 0.0

        first = ApiServer(kubeconfig(tmp_path / "config"), environ={}, now=asked_while_signing_in)
        assert first.login()


# ---- what is told

CLUSTER = {"server": "https://127.0.0.1:1", "certificate-authority-data": f"{SECRET}!"}
BROKEN: dict[str, Any] = {
    "no YAML": f"users: [{{user: {{token: {SECRET}\n  - x: [",
    "not a mapping": f"[{SECRET}]",
    "text": SECRET,
    "no text": b"\xff\xfe\x00" + SECRET.encode(),
    "empty": "",
    "a token that is a list": {"users": [{"name": "me", "user": {"token": [SECRET]}}]},
    "certificates that are none": {"clusters": [{"name": "one", "cluster": CLUSTER}]},
    "a password in an address": {
        "clusters": [{"name": "one", "cluster": {"server": f"https://me:{SECRET}@127.0.0.1"}}]
    },
    "a token with a line break": {"users": [{"name": "me", "user": {"token": f"{SECRET}\nx"}}]},
}


@pytest.mark.parametrize("content", BROKEN.values(), ids=BROKEN.keys())
def test_a_broken_kubeconfig_is_reported_without_its_secrets(tmp_path: Path, content: Any) -> None:
    """The message names the file, and quotes nothing of it."""
    path = tmp_path / "config"
    if isinstance(content, dict):
        edited(path, **content)
    else:
        path.write_bytes(content if isinstance(content, bytes) else content.encode())
    with pytest.raises(SignInFailed) as failed:
        ApiServer(str(path), environ={}).login()
    assert str(path) in str(failed.value)
    assert SECRET not in str(failed.value)
    assert failed.value.__cause__ is None


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"current-context": "third"}, r"no context third in it \(it has first, second\)$"),
        ({"current-context": ""}, r"name one with --context \(it has first, second\)$"),
        ({"users": []}, "context first names the user me, which is not in it"),
        ({"clusters": []}, "context first names the cluster one, which is not in it"),
    ],
)
def test_a_missing_kubeconfig_entry_is_named(
    tmp_path: Path, changes: dict[str, Any], words: str
) -> None:
    """With what there is: a typo is seen at once."""
    with pytest.raises(SignInFailed, match=words):
        ApiServer(edited(tmp_path / "config", **changes), environ={}).where()


def test_an_unreadable_kubeconfig_is_not_skipped(tmp_path: Path) -> None:
    """A command would act on the next file's cluster. A loop is unreadable even for root."""
    unreadable, other = tmp_path / "loop", kubeconfig(tmp_path / "config")
    unreadable.symlink_to(unreadable)
    with pytest.raises(SignInFailed, match=f"symbolic links: {unreadable}$"):
        ApiServer(environ={"KUBECONFIG": f"{unreadable}:{other}"}).where()
    assert ApiServer(environ={"KUBECONFIG": f"{tmp_path}/nothing:{other}"}).where()


def test_without_any_cluster_it_says_what_to_do(tmp_path: Path) -> None:
    """The first thing that a newcomer may see is a sentence; what was named is named."""
    with pytest.raises(SignInFailed, match=r"no kubeconfig ~/.kube/config \(set KUBECONFIG"):
        ApiServer(environ={"HOME": str(tmp_path)}).login()
    with pytest.raises(SignInFailed, match=r"there is no kubeconfig .*/nothing$"):
        ApiServer(str(tmp_path / "nothing"), environ={}).login()
    with pytest.raises(SignInFailed, match=f"Is a directory: {tmp_path}$"):
        ApiServer(str(tmp_path), environ={}).login()


def test_a_byte_order_mark_is_not_part_of_a_token(tmp_path: Path) -> None:
    (tmp_path / "token").write_bytes(f"{SECRET}\r\n".encode("utf-8-sig"))
    path = kubeconfig(tmp_path / "config", tokenFile="token")
    assert authorization(ApiServer(path, environ={})) == f"Bearer {SECRET}"


def test_a_token_file_in_another_encoding_is_named(tmp_path: Path) -> None:
    (tmp_path / "token").write_bytes(SECRET.encode("utf-16"))
    path = kubeconfig(tmp_path / "config", tokenFile="token")
    with pytest.raises(SignInFailed, match=f": {tmp_path}/token is not UTF-8 text$"):
        ApiServer(path, environ={}).login()


def test_a_kubeconfig_in_another_encoding_is_reported_with_the_line(tmp_path: Path) -> None:
    (tmp_path / "config").write_bytes("kind: Config\n# café au lait\n".encode("latin-1"))
    with pytest.raises(SignInFailed, match=r"at line 2: save the file as UTF-8$"):
        ApiServer(str(tmp_path / "config"), environ={}).login()
