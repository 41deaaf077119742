"""TLS to the API server, as on Amazon EKS: certificates without key identifiers."""

from pathlib import Path

import pytest

from chaosd.api_client.transport import ApiServer
from chaosd.calls import NotSent
from tests.real.kubeconfig import write_kubeconfig
from tests.support.etcd_members.authority import Authority
from tests.victims.etcd.stub import Stub, http

SECRET = "s3cr3t-t0k3n"


def test_a_certificate_without_key_identifiers_is_trusted(tmp_path: Path) -> None:
    """Python refuses it by default (VERIFY_X509_STRICT)."""
    authority = Authority(tmp_path)
    with Stub(http(), tls=authority.issue("server")) as server:
        path = write_kubeconfig(tmp_path / "config", server.url, token=SECRET, ca=authority.ca)
        item = ApiServer(str(path), environ={})
        assert item.send("GET", "/x", (("a", "b c"),), {}, None, 5.0).body == b"{}"
        item.close()
    [request] = server.requests
    assert request.path == "/x?a=b+c"
    assert request.headers["authorization"] == f"Bearer {SECRET}"


@pytest.mark.parametrize("wrong", ["authority", "name", "date"])
def test_nothing_is_sent_to_a_server_with_the_wrong_certificate(tmp_path: Path, wrong: str) -> None:
    """Signed by somebody else, for another name, or expired: no request, no token."""
    authority = Authority(tmp_path)
    trusted = Authority(tmp_path, "other").ca if wrong == "authority" else authority.ca
    name = "elsewhere.example" if wrong == "name" else ""
    shown = authority.issue("server", expired=wrong == "date", good_for=name)
    with Stub(http(), tls=shown) as server:
        path = write_kubeconfig(tmp_path / "config", server.url, token=SECRET, ca=trusted)
        item = ApiServer(str(path), environ={})
        with pytest.raises(NotSent, match="not trusted"):
            item.send("DELETE", "/x", (), {}, None, 5.0)
        item.close()
    assert server.requests == []
