"""Certificates that will expire, as far as they can be seen without reading Secrets."""

import base64
import ssl
from collections.abc import Iterator
from datetime import datetime, timedelta
from urllib.parse import urlsplit

lazy from cryptography import x509  # slow to import

from chaosd.findings import Finding
from chaosd.k8s.meta import Object
from chaosd.risks.advice import Advice, format_span
from chaosd.risks.cluster import Cluster
from chaosd.risks.rules import CERTIFICATE, RULES, finding
from chaosd.risks.traits import is_ignored

EXPIRY_WARNING = timedelta(days=14)
"""Automatic renewal has happened by then. The latest that we know, Kyverno's, is at 15 days."""
_TIMEOUT_SECONDS = 5.0
_PEM_BEGIN = b"-----BEGIN CERTIFICATE-----"


def judge_certificates(cluster: Cluster, now: datetime) -> Iterator[Finding]:
    """Check the CA bundles that the API server uses to trust webhooks and aggregated APIs."""
    expiries: dict[str, datetime | None] = {}
    for item, about, bundle in _bundles(cluster):
        if _is_placeholder(bundle) or is_ignored(item, CERTIFICATE):
            continue
        if bundle not in expiries:
            expiries[bundle] = last_expiry(bundle)
        expires = expiries[bundle]
        if expires is None:
            cluster.unjudged.append(f"The caBundle of {about} has no readable certificate.")
        elif expires - now < EXPIRY_WARNING:
            what = f"its caBundle {_describe_expiry(expires, now)}"
            advice = Advice(what, check="Renew the CA, and check why it wasn't renewed.")
            yield finding(cluster, CERTIFICATE, item, about, advice)


def _is_placeholder(bundle: str) -> bool:
    """Whether it is blank. Manifests often have a line break, which an injector replaces."""
    decoded = _decode(bundle)
    return decoded is not None and not decoded.strip()


def _bundles(cluster: Cluster) -> Iterator[tuple[Object, str, str]]:
    for configuration in cluster.webhooks:
        bundles = (webhook.client_config.ca_bundle for webhook in configuration.webhooks or ())
        for bundle in dict.fromkeys(bundles):
            yield configuration, f"{configuration.kind}/{configuration.name}", bundle
    for api in cluster.apis:
        yield api, f"APIService/{api.name}", api.spec.ca_bundle


def judge_server(name: str, url: str, now: datetime) -> Iterator[Finding]:
    """Check the certificate of a server. Raises OSError if it can't be reached directly."""
    expires = server_expiry(url)
    if expires is not None and expires - now < EXPIRY_WARNING:
        yield Finding(
            rule=CERTIFICATE,
            about=name,
            owner="the cluster",
            owner_from="",
            what=f"the certificate of {url} {_describe_expiry(expires, now)}",
            why=RULES[CERTIFICATE].why,
        )


def server_expiry(url: str) -> datetime | None:
    """When the certificate of a server expires; None for plain HTTP. Nothing is sent to it.

    Raises OSError.
    """
    parts = urlsplit(url)
    if parts.scheme != "https" or parts.hostname is None:
        return None
    address = (parts.hostname, parts.port or 443)
    expires = _expiry(ssl.get_server_certificate(address, timeout=_TIMEOUT_SECONDS).encode())
    if expires is None:
        raise OSError("it can't be parsed")
    return expires


def last_expiry(bundle: str) -> datetime | None:
    """When the last certificate in a bundle (PEM in base64) expires, or None if it has none.

    Only the last one matters, because replaced certificates often stay in the bundle. Like the API
    server, this skips text between the certificates, and those that it can't parse.
    """
    blocks = (_PEM_BEGIN + text for text in (_decode(bundle) or b"").split(_PEM_BEGIN)[1:])
    return max(filter(None, map(_expiry, blocks)), default=None)


def _decode(bundle: str) -> bytes | None:
    try:
        return base64.b64decode(bundle)
    except ValueError:
        return None


def _expiry(pem: bytes) -> datetime | None:
    try:
        return x509.load_pem_x509_certificate(pem).not_valid_after_utc
    except ValueError, x509.InvalidVersion:
        return None


def _describe_expiry(expires: datetime, now: datetime) -> str:
    if expires <= now:
        return f"expired {format_span(now - expires)} ago"
    return f"expires in {format_span(expires - now)}"
