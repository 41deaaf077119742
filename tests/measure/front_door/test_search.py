"""Which front door may be called. These tests only read objects."""

from dataclasses import replace
from datetime import timedelta

import pytest

from chaosd.api_client.api import Api
from chaosd.config.model import Select
from chaosd.daemon.explain import explain
from chaosd.loading.load import load_text
from chaosd.measure.front_door.door import parse_url
from chaosd.measure.front_door.guard import may_connect
from chaosd.measure.front_door.listing import read_rewritten_paths
from chaosd.measure.front_door.search import suggest_url
from chaosd.outputs.pages.page import text
from tests.measure.front_door.routes import (
    ADDRESS,
    HOST,
    PORT,
    balancer,
    find,
    gateway,
    ingress,
    install,
    route,
    search,
    shop,
)
from tests.measure.kills import PATH, WEB
from tests.support import scenarios
from tests.support.scenes.scene import policy
from tests.support.scripted import NO_RETRIES, reply
from tests.support.tables import named_rows

NGINX = "nginx.ingress.kubernetes.io/"
GROUP = {"alb.ingress.kubernetes.io/group.name": "all"}
ONE_MORE_HOST = {
    "alb.ingress.kubernetes.io/conditions.web": (
        '[{"field": "host-header", "hostHeaderConfig": {"values": ["lunch.example.com"]}}]'
    )
}
SECURE = {"name": "https", "port": 443, "protocol": "HTTPS", "hostname": "*.example.com"}
REDIRECT = {"backendRefs": [], "filters": [{"type": "RequestRedirect"}]}
WILD = ("*.example.com",)
VAGUE = "ImplementationSpecific"
IDLE = {"name": "canary", "port": PORT, "weight": 0}
PLAIN, TLS = f"http://{HOST}", f"https://{HOST}"


@named_rows(
    ("objects", "origin"),
    {
        "Ingress": ([ingress()], PLAIN),
        "TLS": ([ingress(tls=[{"hosts": [HOST]}], notes={f"{NGINX}ssl-redirect": "true"})], TLS),
        "exact": ([ingress(path="/api/up", type="Exact")], PLAIN),
        "a name": ([ingress(at="A.lb.example.com")], PLAIN),
        "a shorter path": ([ingress(path="/api"), ingress("site/home")], PLAIN),
        "another path": ([ingress(), ingress("site/home", "/cart(/|$)(.*)", type=VAGUE)], PLAIN),
        "a solver": ([ingress(), ingress("site/acme", "/.well-known/x", type=VAGUE)], PLAIN),
        "another host": ([ingress(), ingress("site/home", host="a.example.com")], PLAIN),
        "a catch-all": ([ingress(), ingress("site/home", host="")], PLAIN),
        "any priority": ([ingress(), ingress("a/b", host="", notes={"a.io/priority": "1"})], PLAIN),
        "Helm's default": ([ingress(type=VAGUE, notes={f"{NGINX}use-regex": "false"})], PLAIN),
        "GKE": (
            [ingress(path="/*", type=VAGUE, notes={"ingress.kubernetes.io/redirect-url-map": "a"})],
            PLAIN,
        ),
        "a rejected rival": ([gateway(), route(), route("a/b", accepted="False")], PLAIN),
        "a route for any host": ([gateway(), route(), route("a/b", hosts=())], PLAIN),
        "the listener's host": (
            [gateway(more=[SECURE | {"hostname": HOST}]), route(hosts=())],
            TLS,
        ),
        "HTTPRoute": ([gateway(), route()], PLAIN),
        "a canary of weight 0": (
            [gateway(), route(backendRefs=[IDLE, {"name": "web", "port": PORT}])],
            PLAIN,
        ),
        "a wildcard route": ([gateway(), route(), route("a/b", hosts=WILD)], PLAIN),
        "a redirect on port 80": (
            [
                gateway(more=[SECURE]),
                route(section="https"),
                route("shop/old", section="http", **REDIRECT),
            ],
            TLS,
        ),
        "a proxy": ([balancer(ip=ADDRESS, ipMode="Proxy")], f"http://{ADDRESS}:{PORT}"),
        "an NLB": ([balancer(hostname="a.lb.example.com")], f"http://a.lb.example.com:{PORT}"),
    },
)
def test_a_clear_and_listed_route_is_found(objects, origin):
    found = find(*objects)
    assert (found.door.url, found.other_balancer) == (f"{origin}/api/up", None)


@named_rows(
    ("objects", "cause"),
    {
        "class": ([ingress(ingressClassName="mine")], "notListed"),
        "old class": ([ingress(notes={"kubernetes.io/ingress.class": "mine"})], "notListed"),
        "host": ([ingress(host="shop.notexample.com")], "notListed"),
        "address": ([ingress(at="192.0.2.16")], "notListed"),
        "name": ([ingress(at="a.lb.example.com.example.net")], "notListed"),
        "a Gateway's address": ([gateway("192.0.2.99"), route()], "notListed"),
        "a Gateway's port": ([gateway(port=22), route()], "notListed"),
        "a VIP": ([balancer(ip=ADDRESS, hostname="a.lb.example.com")], "bypassed"),
        "vague": ([ingress(path="/api", type=VAGUE)], "unclearRoute"),
        "wildcard": ([ingress(host="*.example.com")], "unclearRoute"),
        "rewrite": ([ingress(notes={f"{NGINX}rewrite-target": "/"})], "unclearRoute"),
        "rejected": ([gateway(), route(accepted="False")], "unclearRoute"),
        "no Gateway": ([route()], "unclearRoute"),
        "mirror": ([gateway(), route(filters=[{"type": "RequestMirror"}])], "unclearRoute"),
        "header": ([gateway(), route(matches=[{"headers": [{}]}])], "unclearRoute"),
        "weights": (
            [gateway(), route(backendRefs=[{"name": "web", "port": PORT}, {"name": "b"}])],
            "unclearRoute",
        ),
        "port": ([gateway(), route(backendRefs=[{"name": "web", "port": 1}])], "otherService"),
        "half a word": ([ingress(path="/ap")], None),
        "weight 0 in a longer route": (
            [
                gateway(),
                route(),
                route("shop/b", "/api", backendRefs=[IDLE | {"name": "web"}, {"name": "b"}]),
            ],
            "rivalRoute",
        ),
        "a tie": ([ingress(), ingress("site/home")], "rivalRoute"),
        "its own": ([ingress(), ingress("shop/out", "/api", service="external")], "rivalRoute"),
        "a pattern": ([ingress(path="/api"), ingress("a/b", "/.*", type=VAGUE)], "rivalRoute"),
        "a group": ([ingress(path="/api"), ingress("site/home", notes=GROUP)], "rivalRoute"),
        "a borrowed address": ([gateway(), route(path="/api"), ingress("a/b")], "rivalRoute"),
        "the same, any host": ([gateway(), route(), ingress("a/b", host="")], "rivalRoute"),
        "too many rules": ([ingress(rules=ingress()["spec"]["rules"] * 5001)], "unclearRoute"),
        "a snippet": (
            [ingress(), ingress("a/b", "/b", notes={f"{NGINX}server-snippet": ""})],
            "rivalRoute",
        ),
        "a constant hash": ([ingress(notes={f"{NGINX}upstream-hash-by": "false"})], "unclearRoute"),
        "a longer wildcard": ([gateway(), route(), route("a/b", "/api", hosts=WILD)], "rivalRoute"),
        "longer, any host": ([gateway(), route(), route("a/b", "/api", hosts=())], "rivalRoute"),
        "the same host": ([gateway(), route(), route("a/b", hosts=(*WILD, HOST))], "rivalRoute"),
        "a longer route": ([gateway(), route(), route("site/home", "/api")], "rivalRoute"),
    },
)
def test_anything_else_is_refused(objects, cause):
    assert find(*objects).cause == cause


@pytest.mark.parametrize(
    "path", ["/a/../b", "/a/..", "/a/%2e%2e/b", "//b", "/a/..;/b", "/a\\b", "/a#b", "/a?<script>"]
)
def test_a_path_that_a_proxy_could_read_as_another_is_refused(path):
    assert "a proxy may interpret" in find(ingress(), path=path).why


def test_what_the_configuration_and_the_ledger_rule_out():
    assert find() is None
    assert find(ingress(service="external")) is None
    assert find(ingress(), path=None).cause == "noPath"
    assert find(ingress(), refusing_hosts=lambda: {HOST}).cause == "refused"
    assert "doesn't read" in find(ingress(), reads_all_namespaces=False).why


def test_routes_that_cannot_be_read_may_exist():
    scene = shop()
    api = scene.process().connection.api
    scene.fault(do="status", path="ingresses", status=403)
    assert search(api).why == "chaosd could not read its routes: permission denied"


def test_a_listener_set_is_named_as_the_reason():
    assert "is attached to a ListenerSet" in find(gateway(), route(parent="ListenerSet")).why


@pytest.mark.parametrize(
    ("listener", "address", "url"),
    [(8000, ADDRESS, f"{PLAIN}/api/up"), (9000, ADDRESS, None), (8000, "192.0.2.5", None)],
)
def test_a_listener_is_called_at_the_port_that_its_service_publishes(listener, address, url):
    scene = shop(gateway(port=listener), route())
    container = {"ports": [{"name": "web", "containerPort": 8000}]}
    scenarios.deployment(scene.cluster, "edge", "traefik", 1, container=container)
    ports = [{"name": "web", "port": 80, "targetPort": "web"}]
    scenarios.service(scene.cluster, "edge", "traefik", selector={"app": "traefik"}, ports=ports)
    published = balancer(ip=address) | {"metadata": {"namespace": "edge", "name": "traefik"}}
    install(scene.cluster, published)
    scene.run(60)
    result = search(scene.process().connection.api)
    assert result.door.url == url if url else f"ports lacks {listener}" in result.why


def test_a_second_balancer_is_named():
    found = find(ingress("shop/inner", ingressClassName="inner"), ingress())
    assert (found.door.route, found.other_balancer) == ("Ingress web", "Ingress inner")


@pytest.mark.parametrize(
    "address", ["127.0.0.1", "::1", "169.254.7.7", "fe80::1", "::", "::ffff:127.0.0.1", "224.0.0.1"]
)
def test_some_addresses_are_never_called(address):
    assert not may_connect(address, "10.244.1.2")
    assert may_connect(ADDRESS, "10.244.1.2")


@pytest.mark.parametrize(
    ("keys", "line"),
    [
        ({}, f"checked through Ingress web (http://{HOST}/ at {ADDRESS})"),
        ({"notes": ONE_MORE_HOST}, f"checked through Ingress web (http://{HOST}/ at {ADDRESS})"),
        ({"host": "a.example.net"}, "not checked, because frontDoor.hosts lacks a.example.net"),
    ],
)
def test_explain_says_what_would_be_called(keys, line):
    scene = shop(ingress(**keys), notes=PATH)
    process = scene.leader(without=("plan",))
    young = replace(scene.configuration, policies=(policy(select=Select(min_age=timedelta(0))),))
    result = explain(WEB, process.connection, young, scene.ledger(), {"web": ()}, {})
    printed = text("explain.txt", scene.now(), "UTC", {"explanation": result, "etcd": ()})
    assert f"load balancer: {line}" in " ".join(printed.split())


@pytest.mark.parametrize(
    "addresses", ["[]", "[0.0.0.0/0]", "['*']", "['http://a.b']", "[192.0.2.4/28]", "['a.b:80']"]
)
def test_a_list_that_means_too_much_or_nothing_is_an_error(addresses):
    file = "policies: []\nfrontDoor: {classes: [a], addresses: %s}"
    assert load_text(
        (file % "[192.0.2.4, LB.example.com., '2001:db8::/64']").encode(), {}
    ).configuration
    assert load_text((file % addresses).encode(), {}).configuration is None


TO_ROOT, TO_REST = ({f"{NGINX}rewrite-target": target} for target in ("/", "/$2"))
STRIPS = {"traefik.ingress.kubernetes.io/router.middlewares": "shop-strip@kubernetescrd"}
CAPTURES = ingress(path="/web(/|$)(.*)", type=VAGUE, notes=TO_REST)


@named_rows(
    ("source", "path", "rewritten"),
    {
        "a pattern": (CAPTURES, "/web/?a=1", {"/"}),
        "a page below a pattern": (CAPTURES, "/web/cart", {"/cart"}),
        "another path": (CAPTURES, "/shop", set()),
        "one target for all": (ingress(path="/web", notes=TO_ROOT), "/web/cart", {"/"}),
        "a target that changes nothing": (ingress(notes=TO_ROOT), "/cart", {"/cart"}),
        "a middleware": (ingress(path="/web", notes=STRIPS), "/web", {"/"}),
        "a filter": (route(path="/web", filters=[{"type": "URLRewrite"}]), "/web", {"/"}),
        "no rewrite": (ingress(path="/web", notes={f"{NGINX}affinity": "cookie"}), "/web", set()),
        "another Service": (ingress(path="/web", notes=TO_ROOT, service="cart"), "/web", set()),
    },
)
def test_what_a_route_may_make_of_a_urls_path(source, path, rewritten):
    api = shop(source).process().connection.api
    assert read_rewritten_paths(api, "shop", "web", path) == rewritten


def test_urls_for_people():
    api = shop(ingress(path="/api", type=VAGUE)).process().connection.api
    assert suggest_url(api, "shop", "web", lambda path: path == "/api/up") == f"{PLAIN}/api"
    assert suggest_url(api, "shop", "web", lambda path: path == "/api") is None
    root = shop(ingress()).process().connection.api
    assert suggest_url(root, "shop", "web", lambda path: path == "/") is None
    stripped = shop(ingress(path="/web", notes=STRIPS)).process().connection.api
    assert suggest_url(stripped, "shop", "web", lambda path: path == "/") is None
    assert suggest_url(api, "shop", "cart", lambda _: False) is None
    assert parse_url("HTTP://[::1]:81?a=1#b").url == "http://[::1]:81/?a=1"
    for url in (
        HOST,
        "ftp://a",
        "http://me:x@a",
        "http://a:0",
        "http://a:x",
        "http://a..b",
        "http://a b",
        "http://a/b c",
    ):
        with pytest.raises(ValueError, match=r"URL|valid|path"):
            parse_url(url)


@pytest.mark.parametrize(("status", "is_checked"), [(404, True), (503, False)])
def test_an_ingress_is_checked_in_a_cluster_without_gateway_api(status, is_checked):
    api = shop(ingress()).process().connection.api

    class WithoutGatewayApi:
        """For an unknown API group, a real API server answers with plain text."""

        def send(self, method, path, *rest):
            if "/gateway.networking.k8s.io/" in path:
                return reply(status, b"404 page not found\n")
            return api._transport.send(method, path, *rest)

    result = search(Api(WithoutGatewayApi(), api.clock, retry=NO_RETRIES))
    assert hasattr(result, "door") is is_checked, result
