"""Which of a probe's headers chaosd sends, and puts into a suggested probe."""

import pytest

from chaosd.measure.service.containers import Container, Header, ProbeHandler, ProbeHeaders
from chaosd.measure.service.new_probe import repeat_request
from chaosd.measure.service.traffic_choice import Request


@pytest.mark.parametrize(
    ("name", "value", "headers"),
    [
        ("x-forwarded-proto", "https", ProbeHeaders(proto="https")),
        ("X-Forwarded-Proto", "https\r\nCookie: a", ProbeHeaders()),
        ("X-Forwarded-Proto", "http\N{LATIN SMALL LETTER LONG S}", ProbeHeaders()),
        ("Host", "menu.invalid\n", ProbeHeaders()),
        ("X-Forwarded-Host", "menu.invalid", ProbeHeaders()),
    ],
)
def test_only_two_headers_are_kept_and_only_valid_values(name, value, headers):
    assert ProbeHandler(http_headers=(Header(name, value),)).headers == headers


def test_a_suggested_probe_has_the_headers_that_the_request_needed():
    request = Request("/", "web.shop.svc", headers=ProbeHeaders("menu.invalid", "https"))
    assert repeat_request(request, 80, Container())["httpGet"]["httpHeaders"] == [
        {"name": "Host", "value": "menu.invalid"},
        {"name": "X-Forwarded-Proto", "value": "https"},
    ]
