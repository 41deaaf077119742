"""What chat services get: real Apprise plug-ins, pointed at a server on loopback."""

import html
import json
import re
from typing import Any

import apprise
import pytest
from apprise.plugins import pagerduty
from hypothesis import given, seed, settings
from hypothesis import strategies as st

from chaosd.ledger.ledger import Verdict
from chaosd.notify.layout import MAX_PARTS, Layout, Markup, mark_up, split
from chaosd.notify.notifications import MIN_INTERVAL, SentLog, Situation
from chaosd.notify.send import deliver, describe_invalid_addresses
from tests.ledger.ledgers import HOUR, NOW
from tests.notify.messages import kill, remembered, tell
from tests.victims.etcd.stub import Request, Stub, http

YAML = "spec:\n  containers:\n    - image: web@sha256:abc_def_1"
HOSTILE = "@everyone <!channel> <@123> <users/all> <https://a.example|ok> ``` [a](b) \x1b[2J"
LONG = "\n".join(f"line {number} {'x' * 60}" for number in range(100))
ADDRESSES = {
    "discord": "discord://123456789012345678/" + "t" * 68,
    "gchat": "gchat://workspace/key/token",
    "mmost": "mmost://HOST/token",
    "pagerduty": "pagerduty://integration@key",
    "slack": "slack://T1JJ3T3L2/A1BRTD4JD/TIiajkdnlazkcOXrIdevi7FQ/#ops",
    "tgram": "tgram://123456789:abcdefg_hijklmnop/100",
    "json": "json://HOST",
}


def strings(value: Any) -> list[str]:
    if isinstance(value, dict):
        value = [*value.values()]
    if isinstance(value, list):
        return [text for item in value for text in strings(item)]
    return [value] if isinstance(value, str) else []


def send(name: str, text: str, limit: int = 4000, options: str = "") -> list[str]:
    """Send a text to a service that refuses more than ``limit``; returns what it accepted."""
    accepted = []

    def answer(request: Request) -> bytes:
        body = max(strings(json.loads(request.body)), key=len)
        if len(body) > limit:
            return http(b"too long", 400)
        accepted.append(body)
        return http(b"ok" if name == "slack" else {"ok": True})

    with Stub(answer) as stub:
        address = ADDRESSES[name].replace("HOST", stub.url.removeprefix("http://"))
        service: Any = apprise.Apprise.instantiate(address + options)
        service.notify_url = service.webhook_url = f"{stub.url}/"
        service.request_rate_per_sec = 0
        service.region_name = "loopback"
        pagerduty.PAGERDUTY_API_LOOKUP["loopback"] = stub.url
        assert deliver(service, "chaosd: shop/web", text) is None
    return accepted


@pytest.mark.parametrize("name", ["discord", "gchat", "mmost", "slack", "tgram"])
def test_text_stays_text_in_a_chat(name: str) -> None:
    (body,) = send(name, f"It says: {HOSTILE}\n\n{YAML}")
    block = re.fullmatch(r"(?:chaosd: shop/web\s+)?(?:```|<pre>)([^\x1b]*)(?:```|</pre>)\s*", body)
    assert block, body
    text = html.unescape(block[1])
    assert YAML in text
    assert not re.search("@everyone|<!channel|<@1|<users/|<https|```", text)
    assert HOSTILE.partition("\x1b")[0] in text.replace("\N{ZERO WIDTH SPACE}", "")


@pytest.mark.parametrize(
    ("name", "limit"), [("discord", 2000), ("pagerduty", 1024), ("tgram", 4096), ("json", 1000)]
)
def test_a_long_message_arrives_in_parts(name: str, limit: int) -> None:
    """Also at a webhook whose limit Apprise can't know."""
    assert re.findall("line [0-9]+ x+", "\n".join(send(name, LONG, limit))) == LONG.split("\n")


def test_a_refusal_is_still_understood_after_addresses_were_checked() -> None:
    assert [*describe_invalid_addresses({"shop": ["slack://"]})]
    assert len(send("json", LONG, 1000)) > 1


def test_an_address_can_ask_for_the_first_part_only() -> None:
    (body,) = send("pagerduty", LONG, 1024, "?overflow=truncate")
    assert "line 0 " in body


@seed(33)
@settings(max_examples=60)
@given(
    st.lists(st.sampled_from([*HOSTILE.split(), "`", "\n", "\r", "y" * 700])).map("".join),
    st.sampled_from([160, 1024, 2000]),
    st.booleans(),
)
def test_every_part_fits_and_stays_in_its_block(text: str, limit: int, has_title: bool) -> None:
    layout = Layout(Markup.FENCED, limit, has_title)
    parts = [mark_up(*part, layout) for part in split("t" * 300, text, layout)]
    assert 1 <= len(parts) <= MAX_PARTS
    for title, body in parts:
        assert len(title) + len(body) + 2 <= limit
        assert body.count("```") == 2


def test_a_backlog_is_sent_in_bounded_messages() -> None:
    """After an outage of the receiver, nothing is lost and no message is too long."""
    names = [f"shop/Deployment/w{number}" for number in range(60)]
    ledger = remembered(*(kill(workload=name, verdict=Verdict.NOT_RECOVERED) for name in names))
    sent = SentLog()
    texts = []
    for number in range(6):
        messages, sent = tell(Situation(NOW + HOUR + number * MIN_INTERVAL, ledger), sent)
        texts += [message.text for message in messages]
    assert len(texts) > 1
    assert max(map(len, texts)) < 9000
    assert sorted(re.findall(r"NOT RECOVERED  shop/Deployment/(w\d+),", "".join(texts))) == sorted(
        name.rpartition("/")[2] for name in names
    )


def test_teams_keeps_the_lines_and_indentation_of_a_patch() -> None:
    """In one card, though the message is longer than Apprise's own limit for Teams."""
    service: Any = apprise.Apprise.instantiate("workflows://127.0.0.1:1/flow/signature?image=no")
    cards = []
    # Its address is always https, so take the card where Apprise would post it.
    service.send = lambda **message: cards.append(service.gen_payload(**message)) or True
    assert deliver(service, "shop/web", f"{LONG[:990]}\n\n{YAML}\n\n<at>all</at> @all") is None
    (card,) = cards
    text = re.sub(r"\\(.)", r"\1", max(strings(card), key=len))
    assert YAML.replace("  ", 2 * "\N{NO-BREAK SPACE}").replace("\n", "  \n") in text
    assert "@all" not in text
    assert "entities" not in json.dumps(card)
