"""Expired ID tokens of an ``oidc`` auth-provider are refreshed, in turns with the real kubectl."""

import base64
import json
import os
import subprocess
import threading
import time
from urllib.parse import parse_qsl

import pytest
import yaml

from chaosd.api_client.transport import ApiServer
from chaosd.calls import SignInFailed
from tests.api_client.kubeconfigs import kubeconfig
from tests.api_client.recorder import Recorder
from tests.support.etcd_members.authority import Authority
from tests.support.loopback import serving

SECRET = "s3cr3t:+"


def jwt(expiry, number=0):
    claims = json.dumps({"exp": int(expiry), "jti": number}).encode()
    return f"e30.{base64.urlsafe_b64encode(claims).decode().rstrip('=')}.c2ln"


class Provider:
    """An identity provider that accepts each refresh token once."""

    def __init__(self):
        self.url = ""
        self.issued = []
        self.secret_in = "header"
        self.instead = None

    def serve(self, request):
        if request.command == "GET":
            assert request.path == "/.well-known/openid-configuration"
            request.answer(json.dumps({"token_endpoint": f"{self.url}/token"}).encode())
            return
        form = dict(parse_qsl(request.body().decode()))
        basic = "Basic " + base64.b64encode(b"kubernetes:s3cr3t%3A%2B").decode()
        is_client = {
            "header": request.headers.get("Authorization") == basic,
            "form": (form.get("client_id"), form.get("client_secret")) == ("kubernetes", SECRET),
        }[self.secret_in]
        if self.instead:
            self.instead(request)
        elif not is_client:
            request.answer(b'{"error": "invalid_client"}', 401)
        elif form["refresh_token"] != f"refresh-{len(self.issued)}":
            denial = {"error": "invalid_grant", "error_description": form["refresh_token"]}
            request.answer(json.dumps(denial).encode(), 400)
        else:
            self._issue(request)

    def _issue(self, request):
        self.issued.append(jwt(time.time() + 3600 * (len(self.issued) + 1), len(self.issued)))
        tokens = {"id_token": self.issued[-1], "refresh_token": f"refresh-{len(self.issued)}"}
        request.send_response(200)
        request.send_header("Content-Type", "application/json")
        request.end_headers()
        request.wfile.write(json.dumps({"access_token": "unused", **tokens}).encode())


class Laptop:
    """A kubeconfig whose ID token has expired, and a clock for chaosd."""

    def __init__(self, folder, server, ca, provider):
        self.file = folder / "config"
        self.server = server
        self.provider = provider
        self.ahead = 0
        config = {
            "idp-issuer-url": provider.url + "/",
            "client-id": "kubernetes",
            "client-secret": SECRET,
            "id-token": jwt(1_000_000_000),
            "refresh-token": "refresh-0",
        }
        self.content = kubeconfig(
            {"auth-provider": {"name": "oidc", "config": config}},
            server=f"https://localhost:{server.server_port}",
            certificate_authority=str(ca),
            certificate_authority_data=None,
        )
        self.content["users"].append({"name": "other", "user": {"token": "kept"}})
        self.file.write_text(yaml.safe_dump(self.content))
        self.file.chmod(0o640)

    def chaosd(self, file=None, **options):
        path = str(file or self.file)
        return ApiServer(path, None, {}, now=lambda: time.time() + self.ahead, **options)

    def token_sent_by(self, transport):
        transport.send("GET", "/api", (), {}, None, 30)
        return self.last_token()

    def last_token(self):
        return dict(self.server.seen[-1].headers)["authorization"].removeprefix("Bearer ")

    def run(self, kubectl):
        command = [kubectl, "get", "--raw", "/api", f"--kubeconfig={self.file}"]
        environ = {"PATH": os.environ["PATH"], "HOME": str(self.file.parent)}
        subprocess.run(command, env=environ, capture_output=True, timeout=60, check=True)

    def expire(self):
        content = yaml.safe_load(self.file.read_text())
        (user,) = (user for user in content["users"] if user["name"] == "u")
        user["user"]["auth-provider"]["config"]["id-token"] = jwt(1_000_000_001)
        self.file.write_text(yaml.safe_dump(content))


@pytest.fixture
def laptop(tmp_path):
    authority = Authority(tmp_path)
    provider = Provider()
    with Recorder(authority.issue("server")) as server, serving(provider.serve) as provider.url:
        yield Laptop(tmp_path, server, authority.ca, provider)


@pytest.mark.parametrize("secret_in", ["header", "form"])
def test_an_expired_token_is_refreshed_once(laptop, secret_in):
    laptop.provider.secret_in = secret_in
    transport = laptop.chaosd()
    sent = {laptop.token_sent_by(chaosd) for chaosd in (transport, transport, laptop.chaosd())}
    assert [*sent] == laptop.provider.issued


def test_nothing_else_changes_in_the_kubeconfig(laptop):
    link = laptop.file.with_name("link")
    link.symlink_to(laptop.file)
    files = {*laptop.file.parent.iterdir()}
    token = laptop.token_sent_by(laptop.chaosd(link))
    config = laptop.content["users"][0]["user"]["auth-provider"]["config"]
    config |= {"id-token": token, "refresh-token": "refresh-1"}
    assert yaml.safe_load(laptop.file.read_text()) == laptop.content
    assert laptop.file.stat().st_mode & 0o777 == 0o640
    assert link.is_symlink()
    assert {*laptop.file.parent.iterdir()} == files


def test_tokens_are_saved_in_json_with_tabs(laptop):
    laptop.file.write_text(json.dumps(laptop.content, indent="\t"))
    laptop.token_sent_by(laptop.chaosd())
    assert "refresh-1" in laptop.file.read_text()


def test_kubectl_and_chaosd_take_turns(laptop, kubectl):
    """Each goes on with the refresh token that the other one saved."""
    transport = laptop.chaosd()
    assert laptop.token_sent_by(transport) == laptop.provider.issued[0]
    laptop.expire()
    laptop.run(kubectl)
    assert laptop.last_token() == laptop.provider.issued[1]
    laptop.ahead = 2 * 3600
    assert laptop.token_sent_by(transport) == laptop.provider.issued[2]


def test_a_locked_kubeconfig_is_left_alone_and_chaosd_goes_on(laptop):
    lock = laptop.file.with_name("config.lock")
    lock.touch()
    before = laptop.file.read_text()
    transport = laptop.chaosd()
    assert laptop.token_sent_by(transport) == laptop.provider.issued[0]
    laptop.ahead = 3600
    assert laptop.token_sent_by(transport) == laptop.provider.issued[1]
    assert laptop.file.read_text() == before
    assert lock.exists()


@pytest.mark.parametrize(
    ("instead", "words"),
    [
        (None, "(400 invalid_grant): log in again"),
        (lambda request: request.answer(b"<h1>refresh-0</h1>", 503), "(503): log in again"),
        (lambda request: request.answer(b"<h1>Log in</h1>"), "like an OpenID Connect provider"),
        (lambda request: request.answer(b'{"access_token": "a"}'), "sent no id_token"),
        (lambda _: None, "its id-token can't be refreshed"),
    ],
)
def test_a_failed_refresh_is_explained_without_secrets(laptop, instead, words):
    laptop.provider.issued.append("somebody else used the refresh token")
    laptop.provider.instead = instead
    laptop.provider.secret_in = "form"
    before = laptop.file.read_text()
    with pytest.raises(SignInFailed) as failure:
        laptop.token_sent_by(laptop.chaosd())
    assert words in str(failure.value)
    assert "refresh-0" not in str(failure.value)
    assert SECRET not in str(failure.value)
    assert laptop.server.seen == []
    assert laptop.file.read_text() == before


def test_a_provider_that_hangs_is_given_up(laptop):
    given_up = threading.Event()
    laptop.provider.instead = lambda _: given_up.wait(60)
    with pytest.raises(SignInFailed, match="its id-token can't be refreshed"):
        laptop.token_sent_by(laptop.chaosd(patience=0.5))
    given_up.set()
