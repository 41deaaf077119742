"""When certificates expire."""

import base64
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from cryptography import x509

from chaosd.k8s.meta import LONG_AGO, ObjectMeta
from chaosd.k8s.owner_keys import IGNORE_RISKS
from chaosd.risks.certificates import judge_certificates, last_expiry
from chaosd.risks.cluster import Cluster
from chaosd.risks.objects import ApiService, ClientConfig
from tests.support.etcd_members.authority import Authority


def encoded(*files: Path) -> str:
    return base64.b64encode(b"".join(file.read_bytes() for file in files)).decode()


def test_the_last_certificate_of_a_bundle_counts(tmp_path: Path) -> None:
    """The old one stays in it when a CA is replaced; who reads it otherwise agrees."""
    authority = Authority(tmp_path)
    old = authority.issue("old", expired=True).cert
    expected = x509.load_pem_x509_certificate(authority.ca.read_bytes()).not_valid_after_utc
    assert last_expiry(encoded(old, authority.ca)) == expected


@pytest.mark.parametrize("bundle", ["", "?", base64.b64encode(b"no PEM").decode()])
def test_an_invalid_certificate_has_no_expiry(bundle: str) -> None:
    assert last_expiry(bundle) is None


@pytest.mark.parametrize(("days", "said"), [(-5, ""), (0, "expires in 9 days"), (20, "expired 10")])
def test_expiry_is_reported_two_weeks_ahead(tmp_path: Path, days: int, said: str) -> None:
    """A certificate of ten days, seen on several days."""
    bundle = encoded(Authority(tmp_path).issue("api").cert)
    meta = ObjectMeta("v1.metrics.example.com", LONG_AGO)
    api = ApiService(meta, ClientConfig(ca_bundle=bundle))
    now = datetime.now(UTC) + timedelta(days=days)
    found = list(judge_certificates(Cluster(live=True, apis=[api]), now))
    assert [said in one.what for one in found] == [True] * bool(said)


@pytest.mark.parametrize(
    "before",
    [
        "# Zürich CA\n",
        "subject=CN=old\r\n",
        "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n",
        "-----BEGIN CERTIFICATE-----\ncut off\n",
    ],
)
def test_text_before_a_certificate_hides_nothing(tmp_path: Path, before: str) -> None:
    pem = Authority(tmp_path).issue("old", expired=True).cert.read_bytes()
    bundle = base64.b64encode(before.encode() + pem).decode()
    assert last_expiry(bundle) == x509.load_pem_x509_certificate(pem).not_valid_after_utc


@pytest.mark.parametrize(
    ("bundle", "ignored", "is_gap"),
    [("Cg==", "", False), ("bm8gUEVN", "", True), ("é", "", True), ("bm8gUEVN", "all", False)],
)
def test_an_unreadable_bundle_is_named(bundle: str, ignored: str, is_gap: bool) -> None:
    """A line break is a placeholder, and an ignored object is not checked."""
    meta = ObjectMeta("v1.example.com", LONG_AGO, annotations={IGNORE_RISKS: ignored})
    cluster = Cluster(live=True, apis=[ApiService(meta, ClientConfig(ca_bundle=bundle))])
    assert list(judge_certificates(cluster, LONG_AGO)) == []
    assert bool(cluster.unjudged) == is_gap
