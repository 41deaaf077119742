"""TLS contexts from files that rotate, break and expire."""

import os
import ssl
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import serialization

from chaosd.calls import NotSent
from chaosd.config.model import TlsFiles
from chaosd.http import context_of, digest_of
from tests.support.etcd_members.authority import Authority, Tls


@pytest.fixture
def authority(tmp_path: Path) -> Authority:
    return Authority(tmp_path)


def files(tls: Tls) -> TlsFiles:
    return TlsFiles(str(tls.ca), str(tls.cert), str(tls.key))


def test_the_context_trusts_the_ca_and_has_the_client_certificate(authority: Authority) -> None:
    """Names and chains are checked; each file counts for whether it is still the same."""
    tls = files(authority.issue("client"))
    context, first = context_of(tls), digest_of(tls)
    assert context.minimum_version >= ssl.TLSVersion.TLSv1_2
    assert context.check_hostname
    assert context.verify_mode is ssl.CERT_REQUIRED
    os.utime(tls.cert)
    assert digest_of(tls) == first
    Path(tls.ca).write_bytes(Path(tls.ca).read_bytes() * 2)
    assert digest_of(tls) != first


def test_a_half_rotated_pair_is_reported_and_then_recovers(authority: Authority) -> None:
    """A certificate whose key has not come yet, and half a file; whole, the new ones count."""
    tls = files(authority.issue("client"))
    other = authority.issue("other")
    whole, key = other.cert.read_bytes(), other.key.read_bytes()
    Path(tls.cert).write_bytes(whole[: len(whole) // 2])
    with pytest.raises(NotSent, match=r"can't use the certificate .*client\.crt"):
        context_of(tls)
    Path(tls.cert).write_bytes(whole)
    with pytest.raises(NotSent, match=r"client\.crt with the key in .*client\.key: key values mis"):
        context_of(tls)
    Path(tls.key).write_bytes(key)
    context_of(tls)


@pytest.mark.parametrize("which", ["ca", "cert", "key"])
def test_a_missing_or_irregular_file_is_reported_by_name(authority: Authority, which: str) -> None:
    """Also when there was one before: whoever takes a certificate away means it."""
    tls = files(authority.issue("client"))
    path = Path(getattr(tls, which))
    path.unlink()
    with pytest.raises(NotSent, match=f"can't read {path}: No such file"):
        digest_of(tls)
    path.mkdir()
    with pytest.raises(NotSent, match=f"can't read {path}: Is a directory"):
        digest_of(tls)


@pytest.mark.parametrize("content", [b"", b"nothing", b"-----BEGIN CERTIFICATE-----\nAA==\n"])
@pytest.mark.parametrize("which", ["ca", "cert", "key"])
def test_a_file_that_is_not_pem_is_reported_by_name(
    authority: Authority, which: str, content: bytes
) -> None:
    """Whatever is in it."""
    tls = files(authority.issue("client"))
    path = Path(getattr(tls, which))
    path.write_bytes(content)
    with pytest.raises(NotSent, match=str(path)):
        context_of(tls)


def test_an_encrypted_key_is_reported_without_a_prompt(authority: Authority) -> None:
    """OpenSSL would ask at the terminal."""
    made = authority.issue("client")
    key = serialization.load_pem_private_key(made.key.read_bytes(), None)
    made.key.write_bytes(
        key.private_bytes(
            serialization.Encoding.PEM,
            serialization.PrivateFormat.PKCS8,
            serialization.BestAvailableEncryption(b"secret"),
        )
    )
    with pytest.raises(NotSent, match=r"client\.key: the key is encrypted"):
        context_of(files(made))


def test_without_files_the_systems_authorities_are_trusted() -> None:
    """And no certificate is shown."""
    context = context_of(TlsFiles())
    assert context.verify_mode is ssl.CERT_REQUIRED
    assert context.check_hostname
