"""A certificate authority for tests, and the PEM files that it signs."""

import os
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

_DAY = timedelta(days=1)
_GOOD_FOR = (
    x509.DNSName("localhost"),
    x509.IPAddress(ip_address("127.0.0.1")),
    x509.IPAddress(ip_address("::1")),
)


@dataclass(frozen=True, slots=True)
class Tls:
    """Paths of PEM files: who is trusted, and a certificate with its key."""

    ca: Path
    cert: Path
    key: Path


class Authority:
    """An authority whose certificate is ``FOLDER/NAME.crt``; its key is nowhere but here.

    Neither its certificate nor those that it signs have key identifiers, as on Amazon EKS. What it
    signs is good for loopback and localhost, as server and as client: etcd's members are both to
    each other.
    """

    def __init__(self, folder: Path, name: str = "ca") -> None:
        self._folder = folder
        self._key = ec.generate_private_key(ec.SECP256R1())
        self._name = _common_name(f"test authority {name}")
        self.ca = folder / f"{name}.crt"
        now = datetime.now(UTC)
        made = self._builder(self._name, now - _DAY, now + 100 * _DAY, self._key.public_key())
        limits = x509.BasicConstraints(ca=True, path_length=None)
        self.ca.write_bytes(self._signed(made.add_extension(limits, critical=True)))

    def issue(
        self, name: str, *, expired: bool = False, named: bool = True, good_for: str = ""
    ) -> Tls:
        """A certificate of its own key as ``NAME.crt`` and ``NAME.key``, with that CommonName if
        it is ``named``; ``good_for`` is a server's name in place of loopback.

        Files that are there already are replaced, each at once, the key first: whoever reads them
        in between sees a certificate and a key that don't fit.
        """
        now = datetime.now(UTC)
        end = now - timedelta(hours=1) if expired else now + 10 * _DAY
        key = ec.generate_private_key(ec.SECP256R1())
        subject = _common_name(name) if named else x509.Name([])
        hosts = [x509.DNSName(good_for)] if good_for else _GOOD_FOR
        made = self._builder(subject, now - _DAY, end, key.public_key()).add_extension(
            x509.SubjectAlternativeName(hosts), critical=not named
        )
        files = Tls(self.ca, self._folder / f"{name}.crt", self._folder / f"{name}.key")
        secret = key.private_bytes(
            serialization.Encoding.PEM,
            serialization.PrivateFormat.PKCS8,
            serialization.NoEncryption(),
        )
        _replace(files.key, secret)
        _replace(files.cert, self._signed(made))
        return files

    def _builder(
        self, subject: x509.Name, start: datetime, end: datetime, key: ec.EllipticCurvePublicKey
    ) -> x509.CertificateBuilder:
        return x509.CertificateBuilder(
            self._name, subject, key, x509.random_serial_number(), start, end
        )

    def _signed(self, certificate: x509.CertificateBuilder) -> bytes:
        signed = certificate.sign(self._key, hashes.SHA256())
        return signed.public_bytes(serialization.Encoding.PEM)


def _common_name(name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])


def _replace(path: Path, content: bytes) -> None:
    new = path.with_name(path.name + ".new")
    new.touch(mode=0o600)
    new.write_bytes(content)
    os.replace(new, path)
