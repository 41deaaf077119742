"""Text from outside that breaks a decoder gets the same answer as any other unreadable text."""

import base64
from pathlib import Path

import msgspec
import pytest

from chaosd.api_client.api import decode
from chaosd.api_client.errors import error_of
from chaosd.api_client.kubeconfig import Kubeconfig, KubeconfigError
from chaosd.api_client.oidc import claims_of
from chaosd.history.records import pack
from chaosd.http import Reply
from chaosd.k8s.pods import Pod
from chaosd.loading.document import read
from chaosd.notify.notifications import SentLog
from chaosd.risks.night import Night
from chaosd.victims.pod.freeze_helpers import Report, report_of

# Too deep for a stack of 8 MiB. A decoder also descends into a field that it skips.
NESTED = b'{"unknown":' + b"[" * 200_000
NOT_UTF8 = b'{"message":"\xff","metadata":{"name":"\xff"}}'
SURROGATE = rb'{"message":"\ud800","metadata":{"name":"\ud800"}}'
TEXTS = {"nested": NESTED, "not UTF-8": NOT_UTF8, "surrogate": SURROGATE}
TAGS = [b"a: !!timestamp x", b"a: !!int ''", b"a: !!bool x", b"a: !!float x"]

each_json = pytest.mark.parametrize("text", TEXTS.values(), ids=list(TEXTS))
each_yaml = pytest.mark.parametrize("text", [*TEXTS.values(), *TAGS], ids=[*TEXTS, *TAGS])


@each_json
def test_a_helpers_report_stays_text(text: bytes) -> None:
    message = text.decode(errors="surrogateescape")
    container = {"name": "helper", "state": {"terminated": {"exitCode": 0, "message": message}}}
    metadata = {"name": "helper", "uid": "1", "creationTimestamp": "2026-01-01T00:00:00Z"}
    written = {"metadata": metadata, "spec": {}, "status": {"containerStatuses": [container]}}
    assert report_of(msgspec.convert(written, Pod)) == Report(message=message)


@each_json
def test_an_answer_of_the_api_server_raises_what_callers_catch(text: bytes) -> None:
    with pytest.raises(msgspec.DecodeError):
        decode(text, Pod)


@each_json
def test_a_refusal_keeps_its_status(text: bytes) -> None:
    assert error_of(Reply(502, {}, text)).status == 502


@each_json
def test_a_token_has_no_claims(text: bytes) -> None:
    assert claims_of(f"a.{base64.urlsafe_b64encode(text).decode()}.c") == {}


def test_stored_scans_and_sent_messages_count_as_missing() -> None:
    stored = pack(NESTED.decode())
    assert Night.read(stored) == Night()
    assert SentLog.read(stored) == SentLog()


@each_yaml
def test_a_kubeconfig_is_refused(text: bytes, tmp_path: Path) -> None:
    (tmp_path / "config").write_bytes(text)
    error = "not valid YAML" if text.isascii() else "line 1: save the file as UTF-8"
    with pytest.raises(KubeconfigError, match=error):
        Kubeconfig().add(str(tmp_path / "config"))


@pytest.mark.parametrize("text", TAGS)
def test_a_configuration_with_a_wrong_tag_is_refused(text: bytes) -> None:
    assert read(text).problems
