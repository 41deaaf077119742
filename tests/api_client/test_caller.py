"""One request: counted, its errors raised."""

import contextlib

import msgspec
import pytest

from chaosd.api_client.api import Api
from chaosd.api_client.resources import PODS
from chaosd.calls import NotFound, NotSent, Unanswered
from tests.support.clock import VirtualClock
from tests.support.scripted import NO_RETRIES, Answer, ScriptedTransport, reply


@pytest.mark.parametrize(
    ("answer", "code"),
    [
        (reply(200), "200"),
        (reply(404), "404"),
        (NotSent("refused"), "notSent"),
        (Unanswered("lost"), "unanswered"),
    ],
)
def test_every_request_is_counted_by_how_it_ended(answer: Answer, code: str) -> None:
    """What metrics count is verb, resource and outcome, for failures too."""
    seen: list[tuple[str, str, str, float]] = []
    transport, clock = ScriptedTransport([answer]), VirtualClock().server
    api = Api(transport, clock, lambda *what: seen.append(what), NO_RETRIES)
    with contextlib.suppress(NotSent, Unanswered, NotFound):
        api.get(PODS, "shop", "web", msgspec.Raw)
    assert seen == [("get", "pods", code, 0.0)]


def test_a_body_is_sent_as_json_with_its_type() -> None:
    """What is sent says what it is; what has no body says nothing."""
    transport = ScriptedTransport([reply(200), reply(200)])
    api = Api(transport, VirtualClock().server)
    api.get(PODS, "shop", "web", msgspec.Raw)
    api.patch(PODS, "shop", "web", {"a": None}, msgspec.Raw)
    assert transport.sent[0].body is None
    assert "Content-Type" not in transport.sent[0].headers
    assert transport.sent[1].body == b'{"a":null}'
    assert transport.sent[1].headers["Content-Type"] == "application/merge-patch+json"
