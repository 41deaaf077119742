"""What the chart installs beside the pod: what is always there, and what each switch adds."""

import json
import re

import pytest
import yaml

from chaosd.loading.load import load_text
from tests.deploy.configurations import CONFIGURATIONS
from tests.deploy.tools import CHART, ROOT, Helm, Json, Refused, parse_objects

ALWAYS_THERE = {
    "ServiceAccount",
    "ConfigMap",
    "ClusterRole",
    "ClusterRoleBinding",
    "Role",
    "RoleBinding",
    "Service",
    "Deployment",
}
ETCD: Json = {
    "policies": [],
    "etcd": [
        {"name": "a", "endpoints": ["https://10.0.0.1:2379", "https://[fd00::1]:12379/"]},
        {"name": "b", "pods": {"namespace": "etcd", "labels": "app=etcd", "port": 2381}},
        {"name": "c", "pods": {"namespace": "etcd", "labels": "app=c"}},
    ],
}


def kinds(helm: Helm, values: Json | None = None) -> set[str]:
    return {item["kind"] for item in helm.objects(values)}


def test_the_objects_that_are_always_installed(helm: Helm) -> None:
    """Nothing else is made by default; and never the ledger, which outlives the chart."""
    objects = helm.objects()
    assert {item["kind"] for item in objects} == ALWAYS_THERE
    assert "chaosd-ledger" not in [item["metadata"]["name"] for item in objects]


@pytest.mark.parametrize(
    ("values", "more", "less"),
    [
        ({"networkPolicy": {"enabled": True}}, {"NetworkPolicy"}, set()),
        ({"podMonitor": {"enabled": True}}, {"PodMonitor"}, set()),
        ({"serviceMonitor": {"enabled": True}}, {"ServiceMonitor"}, set()),
        ({"prometheusRule": {"enabled": True}}, {"PrometheusRule"}, set()),
        ({"service": {"enabled": False}}, set(), {"Service"}),
        ({"serviceAccount": {"create": False, "name": "x"}}, set(), {"ServiceAccount"}),
    ],
    ids=lambda item: next(iter(item), "") if isinstance(item, dict) else "",
)
def test_each_switch_adds_its_objects(
    helm: Helm, values: Json, more: set[str], less: set[str]
) -> None:
    """Each switch adds or removes its own object and touches no other."""
    assert kinds(helm, values) == (ALWAYS_THERE | more) - less


def test_the_cloud_identity(helm: Helm) -> None:
    """Annotations of the ServiceAccount arrive, and one that exists is used by its name."""
    role = {"eks.amazonaws.com/role-arn": "arn:aws:iam::1:role/chaosd"}
    account = helm.one("ServiceAccount", {"serviceAccount": {"annotations": role}})
    assert account["metadata"]["annotations"] == role
    given = {"serviceAccount": {"create": False, "name": "there"}}
    assert helm.pod(given)["serviceAccountName"] == "there"
    for kind in ("RoleBinding", "ClusterRoleBinding"):
        assert helm.one(kind, given)["subjects"][0]["name"] == "there"


# ---------------------------------------------------------------- monitoring


@pytest.mark.parametrize("name", ["podMonitor", "serviceMonitor"])
def test_a_monitor_finds_the_pods(helm: Helm, name: str) -> None:
    """It selects the labels and the port that are there, and carries what Prometheus looks for."""
    relabelings = [{"action": "drop", "regex": "x", "sourceLabels": ["z"]}]
    given = {"enabled": True, "labels": {"release": "prom"}, "interval": "1m"}
    values = {name: {**given, "relabelings": relabelings, "metricRelabelings": relabelings}}
    kind = name[0].upper() + name[1:]
    monitor = helm.one(kind, values)
    wanted = monitor["spec"]["selector"]["matchLabels"]
    source = helm.one("Service" if kind == "ServiceMonitor" else "Deployment", values)
    assert wanted.items() <= source["metadata"]["labels"].items()
    assert monitor["metadata"]["labels"]["release"] == "prom"
    (endpoint,) = monitor["spec"].get("podMetricsEndpoints") or monitor["spec"]["endpoints"]
    assert endpoint.pop("metricRelabelings")[:-2] == relabelings
    assert endpoint == {
        "port": "http",
        "path": "/metrics",
        "interval": "1m",
        "honorLabels": True,
        "relabelings": relabelings,
    }


def test_the_service_monitor_ignores_the_label_that_argo_cd_overwrites(helm: Helm) -> None:
    values = {"serviceMonitor": {"enabled": True}}
    labels = helm.one("Service", values)["metadata"]["labels"]
    labels["app.kubernetes.io/instance"] = "the-application"
    wanted = helm.one("ServiceMonitor", values)["spec"]["selector"]["matchLabels"]
    assert wanted
    assert wanted.items() <= labels.items()


@pytest.mark.parametrize("name", ["podMonitor", "serviceMonitor", "prometheusRule", "dashboard"])
def test_monitoring_objects_can_be_in_another_namespace(helm: Helm, name: str) -> None:
    """Their names tell releases apart there, and a monitor still looks where chaosd is."""
    objects = helm.objects({name: {"enabled": True, "namespace": "monitoring"}}, "chaos")
    moved = next(item for item in objects if item["metadata"].get("namespace") == "monitoring")
    assert moved["metadata"]["name"].startswith("chaosd.chaos")
    if name.endswith("Monitor"):
        assert moved["spec"]["namespaceSelector"] == {"matchNames": ["chaos"]}


def test_single_alerts_can_be_changed(helm: Helm) -> None:
    overrides = {
        "ChaosdHaltedLong": {"enabled": False},
        "ChaosdAbsent": {"for": "1h", "labels": {"team": "sre"}},
        "ChaosdDataLost": {"enabled": True, "labels": {"severity": "page"}},
    }
    rule = helm.one("PrometheusRule", {"prometheusRule": {"enabled": True, "overrides": overrides}})
    expected = yaml.safe_load((ROOT / "deploy" / "monitoring" / "alerts.yaml").read_text())
    for group in expected["groups"]:
        group["rules"] = [it for it in group["rules"] if it.get("alert") != "ChaosdHaltedLong"]
    alerts = {it.get("alert"): it for group in expected["groups"] for it in group["rules"]}
    alerts["ChaosdAbsent"] |= {"for": "1h", "labels": {"severity": "warning", "team": "sre"}}
    alerts["ChaosdDataLost"]["labels"] = {"severity": "page"}
    assert rule["spec"] == expected


@pytest.mark.parametrize(
    ("overrides", "error"),
    [
        (
            {"ChaosdAbsnet": {"enabled": False}},
            'no alert "ChaosdAbsnet". Write one of ChaosdAbsent',
        ),
        ({"ChaosdAbsent": {"severity": "page"}}, "severity"),
        ({"ChaosdAbsent": {"for": "1.5h"}}, "for"),
    ],
)
def test_an_override_that_would_not_work_is_refused(
    helm: Helm, overrides: Json, error: str
) -> None:
    with pytest.raises(Refused, match=error):
        helm.text({"prometheusRule": {"enabled": True, "overrides": overrides}})


@pytest.mark.parametrize("name", ["2048", "no"])
def test_a_name_that_looks_like_another_type_stays_text(helm: Helm, name: str) -> None:
    """The objects are those of an ordinary name, wherever the release or its values use it."""

    def render(text: str) -> str:
        helper = {"namespace": f"{text}0", "image": f"helper@sha256:{'a' * 64}"}
        crashes = {"name": "x", "target": "pod", "action": "crash", "schedule": {"every": "1h"}}
        config = {"dryRun": False, "windows": {"allow": "always"}, "policies": [crashes]}
        config |= {"helper": helper, "namespaces": [text], "seed": "x"}
        config |= {"probes": [{"name": "p", "url": "http://own"}]}
        switches = ("serviceMonitor", "prometheusRule", "networkPolicy", "dashboard")
        values: Json = {switch: {"enabled": True} for switch in switches}
        drill = {"enabled": True, "etcdImage": "etcd:3", "volume": {"emptyDir": {}}}
        values |= {"config": config, "serviceAccount": {"name": text}, "restoreDrill": drill}
        rendered = helm.run("template", text, str(CHART), "--namespace", text, values=values)
        objects = [item for item in parse_objects(rendered) if item["kind"] != "ConfigMap"]
        return re.sub("[0-9a-f]{64}", "checksum", json.dumps(objects, sort_keys=True))

    assert render(name) == render("plainname").replace("plainname", name)


def test_every_metric_stays_below_the_label_limit_of_mimir(helm: Helm) -> None:
    monitor = helm.one("ServiceMonitor", {"serviceMonitor": {"enabled": True}})
    rules = monitor["spec"]["endpoints"][0]["metricRelabelings"]
    of_target = {"job", "instance", "namespace", "pod", "container", "endpoint", "service"}
    added = {"__name__", "cluster", "prometheus", "prometheus_replica", *of_target}
    counts = []
    for name, labels in re.findall(r"`(\w+)\{([\w,]+)\}`", (ROOT / "docs/metrics.md").read_text()):
        removed = {rule["targetLabel"] for rule in rules if re.fullmatch(rule["regex"], name)}
        assert removed.isdisjoint(labels.split(","))
        counts.append(len({*labels.split(","), *added} - removed))
    assert max(counts) == 29  # as docs/monitoring.md says; the limit is 30


def test_the_alerts_survive_helm(helm: Helm) -> None:
    """Braces are Prometheus', and arrive as they are; labels are what it selects rules by."""
    rule = helm.one("PrometheusRule", {"prometheusRule": {"enabled": True, "labels": {"a": "b"}}})
    text = (ROOT / "deploy" / "monitoring" / "alerts.yaml").read_text()
    assert rule["spec"] == yaml.safe_load(text)
    assert "{{ $labels.policy }}" in str(rule["spec"])
    assert rule["metadata"]["labels"]["a"] == "b"


@pytest.mark.parametrize("url", ["https://wiki.example/chaosd", "https://wiki.example/chaosd/"])
def test_runbooks_may_be_somewhere_else(helm: Helm, url: str) -> None:
    """Each alert then leads there."""
    rule = helm.one("PrometheusRule", {"prometheusRule": {"enabled": True, "runbookUrl": url}})
    result = {
        item["alert"]: item["annotations"]["runbook_url"]
        for group in rule["spec"]["groups"]
        for item in group["rules"]
        if "alert" in item
    }
    assert result
    assert result == {name: f"https://wiki.example/chaosd/{name}.md" for name in result}


def test_the_dashboard_links_the_runbooks(helm: Helm) -> None:
    """At the top and in what panels say, when the chart is told where they are."""
    url = "https://wiki.example/chaosd"
    values = {"dashboard": {"enabled": True}, "prometheusRule": {"runbookUrl": f"{url}/"}}
    maps = [item for item in helm.objects(values) if item["kind"] == "ConfigMap"]
    (text,) = (item["data"]["chaosd.json"] for item in maps if "chaosd.json" in item["data"])
    other_dashboard, link = json.loads(text)["links"]
    assert other_dashboard["type"] == "dashboards"
    assert link["url"] == f"{url}/"
    assert f"{url}/ChaosdNotRecovered.md" in text
    assert "docs/runbooks" not in text.replace("in docs/runbooks.", "")


def test_the_dashboard_knows_the_status_page(helm: Helm) -> None:
    """Kills link to their pages if the configuration says where those are."""
    url = "https://chaosd.example"
    values = {"dashboard": {"enabled": True}, "config": {"pageUrl": url}}
    maps = [item for item in helm.objects(values) if item["kind"] == "ConfigMap"]
    (text,) = (item["data"]["chaosd.json"] for item in maps if "chaosd.json" in item["data"])
    (page,) = (item for item in json.loads(text)["templating"]["list"] if item["name"] == "page")
    assert (page["query"], page["current"]["value"]) == (url, url)


def test_the_dashboard(helm: Helm) -> None:
    """ConfigMaps that the sidecar finds, with the dashboards as they are."""
    given = {"enabled": True, "labels": {"more": "x"}, "annotations": {"grafana_folder": "Chaos"}}
    maps = [item for item in helm.objects({"dashboard": given}) if item["kind"] == "ConfigMap"]
    by_name = {item["metadata"]["name"]: item for item in maps}
    for name, key in {"dashboard": "chaosd.json", "resilience": "chaosd-resilience.json"}.items():
        result = by_name[f"chaosd-{name}"]
        expected = json.loads((ROOT / "deploy" / "monitoring" / f"{name}.json").read_text())
        assert {key: json.loads(text) for key, text in result["data"].items()} == {key: expected}
        assert len(json.dumps(result)) < 256 * 1024, "too large for kubectl apply"
        labels = result["metadata"]["labels"]
        assert {"grafana_dashboard": "1", "more": "x"}.items() <= labels.items()
        assert result["metadata"]["annotations"] == {"grafana_folder": "Chaos"}
    assert len(maps) == 3


# ---------------------------------------------------------------- the network


def test_the_network_policy(helm: Helm) -> None:
    """In: the port alone, from whom was named. Out: the API server and DNS, and what was added."""
    peer = {"namespaceSelector": {"matchLabels": {"name": "monitoring"}}}
    more = {"ports": [{"port": 9090}]}
    given = {"enabled": True, "ingressFrom": [peer], "extraEgress": [more]}
    spec = helm.one("NetworkPolicy", {"networkPolicy": given})["spec"]
    assert spec["policyTypes"] == ["Ingress", "Egress"]
    assert spec["ingress"] == [{"ports": [{"port": "http", "protocol": "TCP"}], "from": [peer]}]
    ports = [port["port"] for rule in spec["egress"] for port in rule["ports"]]
    assert ports == [443, 6443, 53, 53, 5353, 5353, 9090, 9090]  # witnesses, and the extra rule


def test_only_a_configured_front_door_can_be_reached(helm: Helm) -> None:
    for name in ("live", "front door", "front door, dry run"):
        values = {"networkPolicy": {"enabled": True}, "config": CONFIGURATIONS[name]}
        rules = helm.one("NetworkPolicy", values)["spec"]["egress"]
        ports = {port.get("port") for rule in rules for port in rule["ports"]}
        assert (8443 in ports) == (name == "front door")


def test_the_page_is_open_to_the_cluster_only_by_name(helm: Helm) -> None:
    """Without names neither the Service nor the network leads to it; only port-forward does."""
    closed: Json = {"networkPolicy": {"enabled": True}, "page": {"port": 9001}}
    opened: Json = {**closed, "page": {"port": 9001, "names": ["chaos.example"]}}
    for values, names in ((closed, ["http"]), (opened, ["http", "page"])):
        service = helm.one("Service", values)["spec"]["ports"]
        assert [item["name"] for item in service] == names
        (rule,) = helm.one("NetworkPolicy", values)["spec"]["ingress"]
        assert [port["port"] for port in rule["ports"]] == names
    (container,) = helm.pod(opened)["containers"]
    assert container["args"][3:] == ["--page-port=9001", "--page-name=chaos.example"]
    assert container["ports"][1] == {"name": "page", "containerPort": 9001, "protocol": "TCP"}


def test_the_network_policy_allows_egress_to_probes(helm: Helm) -> None:
    """To Prometheus and to each URL, at their own ports or the usual ones."""
    config: Json = {
        "policies": [],
        "prometheus": {"url": "http://prom.x:9090"},
        "probes": [
            {"name": "a", "url": "https://shop.example.com/healthz"},
            {"name": "b", "query": "up", "expect": "> 0"},
        ],
    }
    spec = helm.one("NetworkPolicy", {"networkPolicy": {"enabled": True}, "config": config})["spec"]
    assert [port["port"] for port in spec["egress"][3]["ports"]] == [9090, 443]


def test_the_network_lets_chaosd_reach_the_pods_behind_a_service(helm: Helm) -> None:
    """A Service may forward port 80 to 9090, and network plugins see only the second."""
    hosts = ["web.shop.svc.cluster.local:80/x", "Own", "shop.example.com", "10.0.0.1", "[::1]:80"]
    config: Json = {
        "policies": [],
        "prometheus": {"url": "http://prometheus.monitoring"},
        "probes": [{"name": f"p{n}", "url": f"http://{host}"} for n, host in enumerate(hosts)],
    }
    policy = helm.one("NetworkPolicy", {"networkPolicy": {"enabled": True}, "config": config})
    rule = policy["spec"]["egress"][-1]
    (namespaces,) = rule["to"][0]["namespaceSelector"]["matchExpressions"]
    assert namespaces["values"] == ["monitoring", "shop", policy["metadata"]["namespace"]]
    assert rule["ports"] == [{"protocol": "TCP"}]


def test_the_network_policy_allows_egress_to_probed_victims(helm: Helm) -> None:
    """Those of a live policy, in the namespaces that are read. Any policy asks witnesses."""
    evicts: Json = {"name": "x", "target": "pod", "action": "evict", "schedule": {"every": "1h"}}
    live: Json = {"dryRun": False, "windows": {"allow": "always"}, "policies": [evicts]}
    off = {**live, "policies": [{**evicts, "shutdownProbe": False}]}
    shop = {**live, "namespaces": ["shop"], "seed": "x"}
    every: Json = {"protocol": "TCP"}
    witness = {**every, "port": 9090}
    dry: Json = {"policies": [evicts]}
    for config, port in ((live, every), (shop, every), (off, witness), (dry, witness)):
        values: Json = {"networkPolicy": {"enabled": True}, "config": config}
        egress = helm.one("NetworkPolicy", values)["spec"]["egress"]
        assert [rule["ports"] for rule in egress[3:]] == [[port]]
        assert ("shop" in str(egress)) is ("namespaces" in config)


def test_the_network_policy_allows_egress_to_etcd(helm: Helm) -> None:
    """Each client port of a declared cluster is open once."""
    for values in ({"config": ETCD}, {"configFile": yaml.safe_dump(ETCD)}):
        spec = helm.one("NetworkPolicy", {"networkPolicy": {"enabled": True}, **values})["spec"]
        assert load_text(yaml.safe_dump(ETCD), {}).problems == ()
        ports = [port["port"] for port in spec["egress"][3]["ports"]]
        assert ports == [2379, 12379, 2381]
        assert len(spec["egress"]) == 4


# ---------------------------------------------------------------- names and labels


@pytest.mark.parametrize(
    ("release", "values", "name"),
    [
        ("chaosd", {}, "chaosd"),
        ("my-chaosd", {}, "my-chaosd"),
        ("p", {}, "p-chaosd"),
        ("p", {"nameOverride": "monkey"}, "p-monkey"),
        ("p", {"fullnameOverride": "x"}, "x"),
    ],
)
def test_names(helm: Helm, release: str, values: Json, name: str) -> None:
    """They say whose they are; outside of the release's namespace they carry that namespace."""
    text = helm.run("template", release, str(CHART), "--namespace=ns", values=values)
    objects = parse_objects(text)
    here = {item["metadata"]["name"] for item in objects if item["metadata"].get("namespace")}
    away = {item["metadata"]["name"] for item in objects if not item["metadata"].get("namespace")}
    assert here == {name, f"{name}-config", f"{name}-own"}
    assert away == {f"{name}.ns"}


def test_custom_labels(helm: Helm) -> None:
    """`commonLabels` are on every object and on the pods, and can't replace what selects them."""
    more = {"team": "platform", "app.kubernetes.io/name": "x"}
    config = {"policies": [], "helper": {"namespace": "helpers"}}
    image = {"repository": "x", "digest": "sha256:" + 64 * "a"}
    values = {"commonLabels": more, "config": config, "image": image}
    objects = helm.objects(values)
    pods = helm.one("Deployment", values)["spec"]["template"]
    for item in (*objects, pods):
        labels = item["metadata"]["labels"]
        assert (labels["team"], labels["app.kubernetes.io/name"]) == ("platform", "chaosd")


def test_replicas_is_refused_and_not_ignored(helm):
    with pytest.raises(Refused, match="replicas"):
        helm.text({"replicas": 2})


def test_always_may_be_in_a_list(helm):
    config = {"windows": {"allow": ["always"]}}
    (text,) = helm.one("ConfigMap", {"config": config})["data"].values()
    assert yaml.safe_load(text)["windows"] == config["windows"]


def test_the_network_policy_lets_chaosd_ask_for_the_age_of_backups(helm):
    backup = {"maxAge": "24h", "prometheus": "http://prometheus.example:9123", "query": "age"}
    etcd = [{"name": "main", "endpoints": ["https://10.0.0.1:2379"], "backup": backup}]
    values = {"networkPolicy": {"enabled": True}, "config": {"etcd": etcd}}
    rules = helm.one("NetworkPolicy", values)["spec"]["egress"]
    assert {2379, 9123} <= {port.get("port") for rule in rules for port in rule["ports"]}
