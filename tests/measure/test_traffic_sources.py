"""Ways in which gateways and meshes hide failed requests, asked of a real Prometheus."""

from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import replace
from typing import Any

import pytest
from msgspec.structs import replace as replace_fields

from chaosd.config.model import Prometheus as Server
from chaosd.evidence.weakness_table import FAILS, KEEPS_FAILING
from chaosd.http import Client
from chaosd.ledger.shown import Shown
from chaosd.ledger.traffic import AFTER
from chaosd.measure.traffic.count import Window, count_service
from chaosd.measure.traffic.prometheus import RequestCounter
from chaosd.measure.traffic.sources import (
    SOURCES,
    guess_namespaces,
    is_traefik_name_of,
    selectors_for_all,
)
from tests.support.traffic import KILLED, ask, serve_scrapes, store_at

type Curve = Callable[[int], float | None]
"""A counter by the seconds since the kill; None while the series is missing."""


def steady(second: int) -> float:
    return 20_000 + 10 * second


def burst(second: int) -> float | None:
    return 37 if second >= 30 else None


def restarted(before: int) -> Curve:
    """The gateway restarted 5 minutes before the kill, and met no error until it."""
    return lambda second: before if second < -300 else burst(second)


def nginx(service: str, status: int, more: str = "") -> str:
    labels = f'namespace="shop",service="{service}",status="{status}"{more}'
    return f"nginx_ingress_controller_requests{{{labels}}}"


def istio(service: str, more: str) -> str:
    labels = f'destination_service="{service}.shop.svc.cluster.local",reporter="source"'
    return f'istio_requests_total{{{labels},response_code="200",{more}}}'


def linkerd(service: str, abandoned: Curve) -> dict[str, Curve]:
    """A request that its caller gives up on has no response, not even a failed one."""
    labels = f'direction="outbound",dst_namespace="shop",dst_service="{service}"'
    return {
        f"request_total{{{labels}}}": lambda second: steady(second) + (abandoned(second) or 0),
        f'response_total{{{labels},classification="success"}}': steady,
    }


def traefik(name: str, code: int, more: str = "") -> str:
    return f'traefik_service_requests_total{{service="{name}",code="{code}"{more}}}'


TRAEFIK_NAMES = {
    "a": "shop-a-http-api@kubernetes",
    "b": "shop-b-0123456789abcdef0123@kubernetescrd",
    "c": "shop-c-80@kubernetesgateway",
    "d": "shop-d-http-80@kubernetesgateway",
    "e": "shop-e-9000-grpc@kubernetesgateway",
    "f": "httproute-shop-r-gw-infra-g-ep-web-0-0123456789abcdef0123-svc-shop-f-0@kubernetesgateway",
    "g": "shop-g-80@kubernetesingressnginx",
    "h": "shop-public-h-http@kubernetesingressnginx",
    "i--j": "shop-i-j-80@kubernetes",
    "k": "shop-4-www.example-site-16-k-1-http-4@kubernetesingressnginx",
    "l-2": "shop-4-l-2-3-l-2-3-80-2@kubernetesingressnginx",
    "m": "shop_m_0_lb@kubernetescrd",
    "n": "shop_site_2_wrr_1_shop_n_80@kubernetescrd",
    "o": "edge_split_wrr_0_shop_o_http@kubernetescrd",
    "p": "shop_site_failover_shop_p_80@kubernetescrd",
}
_HASH = "0123456789abcdef0123"
_THEIR_ROUTE = f"httproute-other-r-gw-infra-g-ep-web-0-{_HASH}"
LOOK_ALIKES = (
    "other-svc-shop-web-80",
    f"other-x-{_HASH}-svc-shop-web-80",
    f"{_THEIR_ROUTE}-svc-other-svc-shop-web-0",
    f"{_THEIR_ROUTE}-svc-other-x-{_HASH}-svc-shop-web-0",
)
"""Services of the namespace ``other``, whose names end like those of ``shop/web``."""
NEW_LOOK_ALIKES = (
    "shop-4-6-web-3-web-3-80-2@kubernetesingressnginx",  # the namespace shop-4
    "shop-4-x-8-web-3-web-3-80-2@kubernetesingressnginx",
    "shop-4-web-3-old-web-7-80-2@kubernetesingressnginx",
    "shop-4-web-3-web-3-80-2-canary@kubernetesingressnginx",
    "my-shop_web_0_lb@kubernetescrd",
    "shop_web_0_wrr_0_other_web_80@kubernetescrd",
    "other_copy_mirror_0_shop_web_80@kubernetescrd",  # no user gets these answers
)
"""Names that Traefik 3.7 gives to other requests than those of ``shop/web``."""
GATEWAY, OURS, THEIRS = ',instance="gateway",job="j"', ',cluster="ours"', ',cluster="theirs"'
SERIES: dict[str, Curve] = {
    **linkerd("hung", burst),
    **linkerd("still-hung", lambda second: max(0, second // 2)),
    **linkerd("impatient", lambda second: 2000 + second),
    'istio_tcp_connections_opened_total{destination_service="l4.shop.svc.cluster.local"}': steady,
    istio("l7", 'grpc_response_status="14"').replace('"source"', '"waypoint"'): burst,
    istio("l7", 'grpc_response_status="0"').replace('"source"', '"waypoint"'): steady,
    istio("grpc", 'grpc_response_status="0"'): steady,
    istio("grpc", 'grpc_response_status="14"'): burst,
    istio("web", 'response_flags="UC"').replace(".svc.cluster.local", ".svc-hub.example"): burst,
    istio("cut", 'response_flags="-"'): steady,
    istio("cut", 'response_flags="UC"'): burst,
    istio("not-found", 'grpc_response_status="0"'): steady,
    istio("not-found", 'grpc_response_status="5"'): burst,
    traefik("shop-rpc-80@kubernetes", 0): steady,
    traefik("shop-rpc-80@kubernetes", 14): burst,
    traefik("shop-all-unknown-80@kubernetes", 2): steady,
    traefik("shop-web-80@kubernetes", 200): steady,
    traefik("shop-web-admin-80@kubernetes", 502): burst,
    traefik("shop-web-admin-http@kubernetes", 502): burst,
    **{traefik(f"{name}@kubernetesgateway", 502): burst for name in LOOK_ALIKES},
    **{traefik(name, 502): burst for name in NEW_LOOK_ALIKES},
    **{
        f'envoy_cluster_upstream_rq_xx{total}{{envoy_cluster_name="{name}"}}': steady
        for total in ("", "_total")
        for name in ("httproute/shop/both/rule/0", "shop_both_80", "kube_shop_both_80")
    },
    nginx("unscraped", 200): lambda second: steady(second) if second < -50 else None,
    **{traefik(name, 200): steady for name in TRAEFIK_NAMES.values()},
    **{traefik(name, 502): burst for name in TRAEFIK_NAMES.values()},
    nginx("two", 200): steady,
    istio("two", 'grpc_response_status="14"'): burst,
    istio("two", 'grpc_response_status="0"'): steady,
    nginx("few", 200): steady,
    istio("few", 'grpc_response_status="14"'): lambda second: 2 if second > 30 else None,
    'up{instance="gateway",job="j"}': lambda _: 1,
    **{
        nginx(f"reset-{n}", 200, GATEWAY): lambda second: steady(second) % 17_000 for n in (37, 500)
    },
    **{nginx(f"reset-{n}", 502, GATEWAY): restarted(n) for n in (37, 500)},
    nginx("reset-after", 200): steady,
    nginx("reset-after", 502): lambda second: 0 if second < 30 or second > 90 else 37,
    nginx("away", 200): lambda second: None if -300 < second < 30 else steady(second),
    nginx("away", 502): lambda second: None if -300 < second < 30 else 500,
    nginx("shared", 200, OURS): steady,
    nginx("shared", 502, OURS): burst,
    nginx("shared", 200, THEIRS): lambda second: 100 * steady(second),
    nginx("shared", 502, THEIRS): steady,
    nginx("theirs", 200, THEIRS): steady,
    traefik("shop-empty-80@kubernetes", 200, OURS): steady,
    'envoy_cluster_upstream_rq_xx{envoy_cluster_name="httproute/shop/lone/rule/0"}': steady,
    'traefik_entrypoint_requests_total{code="503"}': burst,
    nginx("shed", 200): steady,
    nginx("shed", 429): burst,
    istio("shed-istio", 'response_flags="-"'): steady,
    istio("shed-istio", 'response_flags="-"').replace("200", "429"): burst,
    'envoy_cluster_upstream_rq_xx{envoy_cluster_name="shop_shed-envoy_80"}': steady,
    'envoy_cluster_upstream_rq{envoy_cluster_name="shop_shed-envoy_80",'
    'envoy_response_code="429"}': burst,
    traefik("shop-retried-80@kubernetes", 200): steady,
    traefik("shop-retried-80@kubernetes", 502): burst,
    traefik("shop-retried-80@kubernetes", 200).replace("_service_", "_router_"): steady,
    nginx("restart", 200): lambda second: steady(second) if second < 30 else 10 * (second - 20),
    nginx("replaced", 200, ',instance="a"'): lambda second: steady(second) if second < 30 else None,
    nginx("replaced", 200, ',instance="b"'): steady,
    istio("peers", 'instance="victim"'): lambda second: steady(second) if second < 30 else None,
    istio("peers", 'instance="other"'): steady,
    istio("mesh-unscraped", 'instance="a"'): lambda second: steady(second) if second < 30 else None,
    traefik(r"odd\"} or vector(1) #\\@file", 502): burst,
    nginx("young", 200): lambda second: steady(second) if second > -100 else None,
    'envoy_http_downstream_rq_xx{envoy_response_code_class="5"}': burst,
}


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    lines = [
        f"{series} {value} {KILLED + second}"
        for series, curve in SERIES.items()
        for second in range(-1200, int(AFTER) + 1, 30)
        if (value := curve(second)) is not None
    ]
    with serve_scrapes(lines, tmp_path_factory.mktemp("sources")) as url:
        yield Server(url=url)


@pytest.mark.parametrize(
    "service",
    [
        *("grpc", "cut", "rpc", "two", "l7", "reset-37", "reset-500", "reset-after"),
        *("shed", "shed-istio", "shed-envoy", *TRAEFIK_NAMES),
    ],
)
def test_every_error_is_counted(server: Server, service: str) -> None:
    result = ask(server, service)
    (weakness,) = result.weaknesses
    assert "got 37 errors" in weakness.said
    assert not result.passed


@pytest.mark.parametrize("service", ["not-found", "web", "away", "impatient", "lone", "retried"])
def test_unrelated_errors_are_not_counted(server: Server, service: str) -> None:
    """The caller's own fault, another Service's errors, old errors of a target that was away.

    Nor are attempts that Traefik retried, if it counts by router too.
    """
    assert FAILS in ask(server, service).passed


@pytest.mark.parametrize(
    "service", ["grpc", "cut", "rpc", "l7", "shed", "shed-envoy", "reset-37", *TRAEFIK_NAMES]
)
def test_a_survey_of_all_services_has_each_ones_errors(server: Server, service: str) -> None:
    without_clusters = Server(url=server.url, cluster_labels='cluster=""')
    with closing(Client()) as client:
        store = store_at(client, without_clusters)
        counter = store.find_counters("shop", service)[0]
        of_all = replace_fields(counter, selectors=tuple(selectors_for_all(counter.source)))
        everybody = store.survey(of_all, AFTER)
        (own,) = (each for each in everybody if store.includes(counter.selectors, each))
        timeline = store.read(own.counter, 0, AFTER)
    assert (own.after.errors, sum(timeline.errors.values())) == (37, 37)
    assert "shop" in guess_namespaces(own.name)


def test_gateways_that_share_a_metric_each_keep_their_counter(server: Server) -> None:
    with closing(Client()) as client:
        store = store_at(client, server)
        names = [counter.source.name for counter in store.find_counters("shop", "both")]
    assert names == ["Envoy Gateway", "Contour", "kgateway"] * 2


def test_a_name_from_the_metrics_stays_text_in_a_query(server: Server) -> None:
    with closing(Client()) as client:
        store = store_at(client, server)
        (source,) = (each for each in SOURCES if each.is_fallback)
        counter = RequestCounter(source, ('service=~"odd.*"',), 30)
        (odd,) = store.survey(counter, AFTER)
        assert sum(store.read(odd.counter, 0, AFTER).errors.values()) == 37


def test_a_prometheus_that_was_down_since_before_the_kill_leaves_a_gap(server: Server) -> None:
    window = Window(5.0)
    with closing(Client()) as client:
        counters = store_at(client, server, 0).find_counters("shop", "unscraped")
        store = store_at(client, server, window.end_seconds(counters))
        (counts,) = count_service(store, counters, window)
    assert counts.has_gap


def test_a_prometheus_whose_data_begins_after_the_kill_leaves_a_gap(server: Server) -> None:
    with closing(Client()) as client:
        store = store_at(client, server, -1100)
        (counts,) = count_service(store, store.find_counters("shop", "shed"), Window())
    assert counts.has_gap


@pytest.mark.parametrize(
    ("service", "is_incomplete"), [("peers", False), ("mesh-unscraped", True), ("replaced", True)]
)
def test_a_caller_that_leaves_a_mesh_withholds_no_pass(
    server: Server, service: str, is_incomplete: bool
) -> None:
    """A workload whose pods call their own Service loses a caller in every kill."""
    with closing(Client()) as client:
        counters = store_at(client, server, 0).find_counters("shop", service)
        store = store_at(client, server)
        (counts,) = count_service(store, counters, Window())
    assert (counts.has_gap, counts.is_incomplete) == (True, is_incomplete)


def test_the_length_of_an_ingress_tells_whose_name_it_is() -> None:
    name = "shop-4-6-x-3-web-3-80-2@kubernetesingressnginx"
    assert is_traefik_name_of(name, "shop", "web", [])
    assert not is_traefik_name_of(NEW_LOOK_ALIKES[0], "shop", "web", [])


@pytest.mark.parametrize("port", ['x"} or vector(1) #', ".*", "(", "\\", "{service}"])
def test_a_port_name_from_an_edited_ledger_stays_text(server: Server, port: str) -> None:
    assert FAILS in ask(server, "web", ports=[port]).passed


def test_the_names_of_ports_tell_services_apart(server: Server) -> None:
    assert ask(server, "web", ports=["admin-http"]).weaknesses
    assert not ask(server, "a", ports=["http"]).weaknesses


@pytest.mark.parametrize(
    ("service", "known", "why"),
    [
        ("hung", {}, "Linkerd counted no response to 37 requests"),
        ("few", {}, "2 errors in 2 requests"),
        ("all-unknown", {}, "no clear result"),
        ("web", {"emptied": True}, "had no ready pod"),
        ("restart", {}, "unknown, because ingress-nginx restarted"),
        ("replaced", {}, "unknown, because ingress-nginx restarted"),
        ("young", {}, "under 3 minutes of traffic"),
        ("shared", {}, "prometheus.clusterLabels"),
        ("theirs", {}, "prometheus.clusterLabels"),
    ],
)
def test_doubt_neither_blames_nor_clears(
    server: Server, service: str, known: dict[str, Any], why: str
) -> None:
    result = ask(server, service, **known)
    assert why in result.unknown[FAILS]
    assert not result.weaknesses
    assert not result.passed


def test_a_freeze_may_cost_abandoned_requests_but_not_for_minutes(server: Server) -> None:
    assert KEEPS_FAILING in ask(server, "hung", unavoidable=30).passed
    assert "no response" in ask(server, "still-hung", unavoidable=30).unknown[KEEPS_FAILING]


def test_ambient_mode_without_a_waypoint_clears_nothing(server: Server) -> None:
    assert ask(server, "l4") == Shown()


def test_only_this_clusters_traffic_counts(server: Server) -> None:
    ours = replace(server, cluster_labels='cluster="ours"')
    assert "got 37 errors" in ask(ours, "shared").weaknesses[0].said
    assert ask(ours, "theirs") == Shown()


def test_a_store_of_one_cluster_needs_no_configuration(server: Server) -> None:
    """Traefik's series with that label are all of one cluster."""
    assert FAILS in ask(server, "empty").passed
