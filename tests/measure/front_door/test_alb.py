"""Ingresses with the conditions and actions of an AWS ALB."""

import json

import pytest

from chaosd.measure.front_door.alb import ACTIONS, CONDITIONS, USE_ANNOTATION
from tests.measure.front_door.routes import HOST, PORT, find, ingress
from tests.support.tables import named_rows

OTHER = "lunch.example.com"
PATHS = {f"{CONDITIONS}web": '[{"field": "path-pattern"}]'}
TO_HTTPS = {"Protocol": "HTTPS", "Port": "443", "StatusCode": "HTTP_301"}


def hosts(*names, key="values"):
    condition = {"field": "host-header", "hostHeaderConfig": {key: names}}
    return {f"{CONDITIONS}web": json.dumps([condition])}


def acting(name, **action):
    notes = {f"{ACTIONS}act": json.dumps(action)}
    return ingress(name, service="act", port=USE_ANNOTATION, notes=notes)


def forwarding(*services, idle=()):
    groups = [{"serviceName": name, "servicePort": PORT} for name in services]
    groups += [{"serviceName": name, "servicePort": PORT, "weight": 0} for name in idle]
    return acting("shop/web", type="forward", forwardConfig={"targetGroups": groups})


def redirecting(**more):
    return acting("shop/old", Type="redirect", RedirectConfig=TO_HTTPS | more)


def neighbour(notes, **keys):
    return [ingress(path="/api"), ingress("a/b", host=OTHER, notes=notes, **keys)]


@named_rows(
    ("objects",),
    {
        "one more host": ([ingress(notes=hosts(OTHER))],),
        "its only host": ([ingress(host="", notes=hosts(HOST))],),
        "another backend's": ([ingress(notes={f"{CONDITIONS}cart": "?", f"{ACTIONS}cart": "?"})],),
        "forward": ([forwarding("web")],),
        "redirect to HTTPS": ([ingress(), redirecting()],),
        "a neighbour's hosts": (neighbour(hosts("b.example.com")),),
        "a canary of weight 0": ([forwarding("web", idle=["canary"])],),
        "a neighbour's previews": (neighbour(hosts("pr-*.example.com")),),
        "its own previews": ([ingress(notes=hosts("pr-?.example.com"))],),
        "another balancer": (neighbour(hosts("*"), at="192.0.2.5"),),
    },
)
def test_a_route_that_stays_clear_is_checked(objects):
    assert find(*objects).door.url == f"http://{HOST}/api/up"


@named_rows(
    ("objects", "why"),
    {
        "weights": ([forwarding("web", "canary")], "splits its requests"),
        "redirect": ([ingress(), redirecting(Host=OTHER)], "shop/old may send"),
        "our host": (neighbour(hosts(HOST.upper())), "a/b may send"),
        "a wildcard": (neighbour(hosts("sh?p.*")), "a/b may send"),
        "a wildcard for no letter": (neighbour(hosts(f"*{HOST}")), "a/b may send"),
        "only a wildcard": ([ingress(), ingress("a/b", host="", notes=hosts("s*"))], "a/b may"),
        "the host's owner": (
            [ingress(host="", path="/api", notes=hosts(HOST)), ingress("a/b")],
            "a/b may send",
        ),
        "an expression": (neighbour(hosts("a.b", key="regexValues")), "a/b may send"),
        "more paths": ([ingress(), ingress("a/b", "/cart", notes=PATHS)], "a/b may send"),
    },
)
def test_one_that_may_lead_elsewhere_is_not(objects, why):
    assert why in find(*objects).why


@pytest.mark.parametrize(
    "text", ['[{"field": "source-ip"}]', '[{"field": "new"}]', "", "null", '[{"a":' + "[" * 4000]
)
def test_other_conditions_are_named(text):
    assert f"annotation {CONDITIONS}web" in find(ingress(notes={f"{CONDITIONS}web": text})).why
