"""Small signs in a manifest that make a fix harmful, or that only seem to."""

from __future__ import annotations

import json
from copy import deepcopy
from pathlib import Path

import pytest

from chaosd.findings import Finding
from tests.risks import scans
from tests.risks.repository import app, budget, deployment, documents, scan, write
from tests.risks.sandboxed import lab_with
from tests.risks.shop import CONTAINER, Json, findings, read, shop


def judged(
    *containers: Json, replicas: int = 1, ports: list[Json] | None = None, limit: int = 1
) -> list[Finding]:
    manifests = shop({})
    spec = manifests["Deployment"]["spec"]
    spec["replicas"] = replicas
    spec["template"]["spec"]["containers"] = list(containers)
    manifests["PodDisruptionBudget"]["spec"]["maxUnavailable"] = limit
    if ports:
        manifests["Service"]["spec"]["ports"] = ports
    return findings(read(manifests))


def variable(name: str, value: str) -> Json:
    return {"env": [{"name": name, "value": value}]}


@pytest.mark.parametrize(
    ("change", "sign"),
    [
        ({"image": "mcr.microsoft.com/mssql/server:2022-latest"}, "mssql/server"),
        ({"command": ["/usr/bin/redis-server"]}, "redis-server"),
        (variable("DATABASE_URL", "sqlite:////srv/app.db"), "DATABASE_URL"),
        (variable("KAFKA_BROKER_ID", "1"), "KAFKA_BROKER_ID"),
        ({"resources": {"limits": {"nvidia.com/gpu": 1}}}, "nvidia.com/gpu"),
        ({"image": "prom/snmp-exporter:v1"}, "every metric twice"),
        ({"image": "x/sql_exporter", "args": ["--web.listen-address=:9399"]}, "every metric twice"),
        ({"args": ["-promscrape.config=/etc/scrape.yaml"]}, "every metric again"),
        ({"image": "otel/opentelemetry-collector-contrib:1"}, "polls twice"),
        ({"image": "x/pubsub-emulator:1"}, "emulator"),
        ({"image": "x/fake-gcs-server:1"}, "emulator"),
        ({"image": "x/surrealdb:2"}, "data store"),
        ({"name": "orders-db"}, "data store"),
        ({"args": ["start", "master"]}, "only one"),
        ({"image": "selenium/hub:4"}, "only one"),
        ({"command": ["locust"]}, "double the load"),
        ({"args": ["--sink=influxdb:http://db"]}, "every metric again"),
        ({"name": "spark-master"}, "only one"),
        ({"args": ["-jar", "tables.jar", "-inMemory"]}, "inmemory"),
        ({"args": ["--data-dir", "/srv"]}, "data-dir"),
        (variable("SESSION_STORE", "memory"), "session-store"),
        ({"args": ["--db-path=sqlite://a.db"]}, "db-path"),
        (variable("STORAGE_PATH", "rocksdb:///srv"), "storage-path"),
        (variable("STORAGE_PATH", "memory://"), "storage-path"),
        (variable("STORAGE_PATH", "memfs://a"), "storage-path"),
        (variable("STORAGE_PATH", "${URL:-file://data}"), "storage-path"),
        (variable("DB_PATH", "inmemory://a"), "db-path"),
        (variable("DB_PATH", "jdbc:$(DRIVER)://a"), "db-path"),
        (variable("DB_PATH", "duckdb://a.db"), "db-path"),
        (variable("DB_PATH", "redis://localhost"), "db-path"),
        (variable("DB_PATH", "postgres://shop:word@127.0.0.1:5432/shop"), "db-path"),
        (variable("STORAGE_PATH", "http://[::1]:9000/x"), "storage-path"),
        (variable("DATABASE_MODE", "master") | {"image": "x/database-node:1"}, "only one"),
        (variable("SPARK_MODE", "master"), "only one"),
        (variable("TRINO_NODE_ROLE", "coordinator"), "only one"),
        (variable("SINK", "influxdb"), "every metric again"),
        ({"image": "x/backup-operator-v2:1"}, "controller"),
    ],
)
def test_no_second_pod_is_offered(change: Json, sign: str) -> None:
    manifests = shop({"Deployment": {"spec": {"replicas": 1}}})
    manifests["Deployment"]["spec"]["template"]["spec"]["containers"] = [CONTAINER | change]
    for (finding,) in (findings(read(manifests)), scans.scan(lab_with(manifests.values()))[0]):
        assert (finding.rule, finding.change) == ("one-replica", ())
        assert sign in finding.check


def test_an_exporter_of_something_else_gets_its_second_pod() -> None:
    (finding,) = judged(CONTAINER | {"image": "registry.example/invoice-exporter:1"})
    assert finding.change[0]["spec"] == {"replicas": 2}


def test_the_port_of_a_store_counts_if_only_the_service_names_it() -> None:
    (finding,) = judged(CONTAINER | {"ports": []}, ports=[{"port": 5432}])
    assert not finding.change
    assert "port 5432" in finding.check


@pytest.mark.parametrize(
    "sidecar",
    [
        {"image": "nginx/nginx-prometheus-exporter:1", "ports": [{"containerPort": 9113}]},
        {"image": "registry.example/cloud-sql-proxy:2", "ports": [{"containerPort": 5432}]},
        {"image": "hashicorp/vault:1", "args": ["agent", "-config=/etc/agent.hcl"]},
        {"image": "registry.example/sync:1", **variable("DB", "jdbc:h2:tcp://db/shop")},
        {"image": "registry.example/sync:1", "resources": {"limits": {"nvidia.com/gpu": 0}}},
    ],
)
def test_a_sidecar_without_state_keeps_the_second_pod(sidecar: Json) -> None:
    (finding,) = judged(CONTAINER, {"name": "sidecar", **sidecar})
    assert finding.change[0]["spec"] == {"replicas": 2}


@pytest.mark.parametrize(
    ("ports", "probed"),
    [
        ({"debug": 7000, "api": 3000}, 3000),
        ({"a": 5005, "b": 3000}, 3000),
        ({"https": 443, "http": 80}, 80),
        ({"http-admin": 9901, "http": 3000}, 3000),
        ({"jdwp": 8000}, None),
    ],
)
def test_a_probe_takes_the_port_that_is_open(ports: dict[str, int], probed: int | None) -> None:
    declared = [{"containerPort": number} for number in ports.values()]
    container = {"name": "main", "image": "registry.example/web:1", "ports": declared}
    named = [{"name": name, "port": number} for name, number in ports.items()]
    (finding,) = judged(container, replicas=2, ports=named)
    if probed is None:
        assert not finding.change
    else:
        assert json.dumps({"tcpSocket": {"port": probed}}) in json.dumps(finding.change)


def test_an_image_that_is_never_pulled_keeps_its_name() -> None:
    container = CONTAINER | {"image": "bitnami/nginx:1.25"}
    assert [finding.rule for finding in judged(container, replicas=2)] == ["image-gone"]
    assert judged(container | {"imagePullPolicy": "Never"}, replicas=2) == []


@pytest.mark.parametrize(("replicas", "price"), [(1, "may be down"), (2, "quorum"), (3, None)])
def test_loosening_the_budget_of_a_small_store_comes_with_a_warning(
    replicas: int, price: str | None
) -> None:
    (finding,) = judged(CONTAINER | {"image": "etcd:3"}, replicas=replicas, limit=0)
    assert finding.change
    assert price in finding.check if price else not finding.check


def test_pods_without_the_named_port_do_not_serve() -> None:
    manifests = shop({"Deployment": {"spec": {"replicas": 1}}})
    worker = deepcopy(manifests["Deployment"])
    worker["metadata"]["name"] = "worker"
    worker["spec"]["template"]["spec"]["containers"] = [{"name": "main", "image": "worker:1"}]
    (finding,) = findings(read(manifests | {"worker": worker}))
    assert (finding.rule, finding.about) == ("one-replica", "shop/Deployment/web")


def test_a_budget_without_a_selector_keeps_its_name(tmp_path: Path) -> None:
    text = documents(app(), budget().partition("  selector")[0])
    (finding,) = scan(write(tmp_path, {"app.yaml": text})).json["findings"]
    assert finding["create"][0]["metadata"]["name"] == "web-2"


@pytest.mark.parametrize(
    ("text", "gap"),
    [
        ("apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\n", "which runs pods"),
        ("apiVersion: postgresql.cnpg.io/v1\nkind: Cluster\n", "which runs pods"),
        ("apiVersion: kind.x-k8s.io/v1alpha4\nkind: Cluster\n", None),
        (deployment(-1, "api"), "replicas is negative"),
        (budget(limit="minAvailable: 1\n  maxUnavailable: 1"), "both minAvailable"),
    ],
)
def test_an_object_that_was_not_judged_is_a_gap(tmp_path: Path, text: str, gap: str | None) -> None:
    folder = write(tmp_path, {"app.yaml": documents(deployment(), text)})
    unjudged = scan(folder).json["coverage"]["unjudged"]
    assert [gap in sentence for sentence in unjudged] == ([True] if gap else [])


@pytest.mark.parametrize(
    "change",
    [
        {"image": "x/local-news:1"},
        {"image": "x/partner-hub:1", "args": ["--branch", "master"]},
        {"image": "x/db-admin:1"},
        {"image": "x/pgbouncer:1", "name": "db"},
        {"args": ["--in-memory=false"]},
        variable("STORAGE_PATH", "s3://bucket/x"),
        variable("CACHE_BACKEND", "memory"),
        variable("GIT_BRANCH", "master"),
        variable("DB_ROLE", "master"),
        variable("STORAGE_PATH", "hdfs:///x"),
        variable("STORAGE_PATH", "s3://localhost-backups/x"),
        variable("DB_PATH", "postgres://localhost:word@db/shop"),
        variable("DB_PATH", "postgresql+asyncpg://db/shop"),
        variable("STORAGE_PATH", "$(SCHEME)://bucket"),
        variable("SESSION_STORE", "redis"),
        {"ports": [*CONTAINER["ports"], {"name": "metrics", "containerPort": 9092}]},
    ],
)
def test_what_only_resembles_a_store_gets_its_second_pod(change: Json) -> None:
    (finding,) = judged(CONTAINER | change)
    assert finding.change[0]["spec"] == {"replicas": 2}


PAGES = {"name": "pages", "mountPath": "/usr/share/nginx/html"}
GOSSIPS = {"ports": [{"containerPort": 80}, {"name": "cluster-port", "containerPort": 7946}]}
KNOWS_NAMESPACE = {
    "env": [
        {"name": "POD_NAMESPACE", "valueFrom": {"fieldRef": {"fieldPath": "metadata.namespace"}}}
    ]
}


def listening(name: str, image: str, port: int, *args: str) -> Json:
    return {"name": name, "image": image, "ports": [{"containerPort": port}], "args": args}


@pytest.mark.parametrize(
    ("change", "port", "is_patched"),
    [
        ({}, 80, True),
        ({}, 8443, False),
        ({"image": "nginx:1", "ports": [{"containerPort": 8080}]}, 8080, False),
        (variable("SERVER_PORT", "9000") | {"ports": [{"containerPort": 80}]}, 80, False),
        (variable("METRICS_PORT", "9090"), 8080, True),
        ({"args": ["--metrics-bind-address=:8443"]}, 8080, False),
        ({"args": ["--metrics-bind-address", "0"]}, 8080, False),
        ({"args": ["--metrics-bind-address=:8080"]}, 8080, True),
        ({"args": ["--metrics-bind-address=$(POD_IP):8080"]}, 8080, True),
        (variable("METRICS_BIND_ADDRESS", ""), 8080, True),
        ({"args": ["--metrics-bind-address=:8443", "--port=8080"]}, 8080, True),
        ({"args": ["--metrics-bind-address=:8443"]}, 3000, True),
        (variable("LISTEN_ADDR", "127.0.0.1:8080"), 8080, False),
        (variable("LISTEN_ADDR", "0.0.0.0:8080"), 8080, True),
        (variable("API_ADDR", "localhost:8080"), 8080, True),
        ({"command": ["sh", "-c", "serve --bind localhost:8080 --quiet"]}, 8080, False),
        ({"image": "nginx:1"}, 80, True),
        (variable("PORT", "8080") | {"image": "nginx:1"}, 8080, False),
        ({"image": "nginx:1", "volumeMounts": [PAGES]}, 8080, False),
        (
            {"image": "nginx:1", "volumeMounts": [PAGES, {"name": "a", "mountPath": "/etc/x"}]},
            8080,
            True,
        ),
        (variable("HTTP_PORT", "9000") | {"ports": [{"containerPort": 80}]}, 80, False),
        (variable("HTTP_PORT", "9000") | {"ports": [{"containerPort": 5051}]}, 5051, True),
        (GOSSIPS, 80, True),
        (KNOWS_NAMESPACE, 80, True),
        (GOSSIPS | KNOWS_NAMESPACE, 80, False),
        ({"image": "nginx:1"}, 8080, False),
        ({"image": "nginx:1", "volumeMounts": [{"name": "a", "mountPath": "/etc/x"}]}, 8080, True),
        ({"image": "nginxinc/nginx-unprivileged:1"}, 8080, True),
        ({"image": "x/shop-influxdb-amd64:1"}, 8086, True),
        ({}, 7313, False),
        ({"image": "redis:7"}, 6379, True),
        ({"image": "x/backup-operator"}, 8080, False),
        ({"args": ["--listen", ":7313"]}, 7313, True),
        ({"args": ["--listen", ":7313"]}, 80, False),
        ({"args": ["--redis-port=6379"]}, 80, True),
        ({"livenessProbe": {"httpGet": {"port": 443}}}, 443, True),
        (variable("PORT", "443"), 443, True),
        (variable("PORT", "3000"), 80, False),
        (variable("PORT", "3000") | {"ports": [{"containerPort": 80}]}, 80, False),
        (variable("QUORUM_VOTERS", "1@web:9093"), 80, False),
        (variable("QUORUM_VOTERS", "1@localhost:9093"), 80, True),
    ],
)
def test_a_probe_needs_a_port_that_will_open(change: Json, port: int, is_patched: bool) -> None:
    manifests = shop({})
    main = {"name": "main", "image": "x/web:1", **change}
    manifests["Deployment"]["spec"]["template"]["spec"]["containers"] = [main]
    manifests["Service"]["spec"]["ports"] = [{"port": port}]
    for (finding,) in (findings(read(manifests)), scans.scan(lab_with(manifests.values()))[0]):
        assert (finding.rule, bool(finding.change)) == ("no-readiness", is_patched)
        assert finding.check


@pytest.mark.parametrize(
    ("sidecar", "needs_probe"),
    [
        (listening("side", "x/jmx-exporter:1", 5556), False),
        (listening("metrics", "x/agent:1", 5556), False),
        (listening("side", "x/agent:1", 5556, "--web.telemetry-path=/m"), False),
        (listening("side", "x/auth:1", 5556, "--upstream=http://127.0.0.1:8081/"), False),
        (listening("side", "x/auth:1", 5556, "--upstream=http://127.0.0.1:8080/"), True),
        (listening("side", "x/console:1", 5556), True),
    ],
)
def test_only_a_sidecar_with_clients_needs_a_probe(sidecar: Json, needs_probe: bool) -> None:
    main = CONTAINER | {"args": ["--metrics-bind-address=127.0.0.1:8081"]}
    assert (
        bool(judged(main, sidecar, replicas=2, ports=[{"port": 8080}, {"port": 5556}]))
        is needs_probe
    )
    assert bool(judged(main, sidecar, ports=[{"port": 5556}])) is needs_probe


def test_an_exporter_behind_a_proxy_gets_no_second_pod() -> None:
    exporter = listening("state", "x/queue-state-metrics:2", 8081)
    (finding,) = judged(exporter, CONTAINER | {"image": "x/tls-proxy:1"})
    assert (finding.change, "every metric twice" in finding.check) == ((), True)


def test_a_test_pod_of_helm_is_no_replica() -> None:
    hook = {"annotations": {"helm.sh/hook": "test"}, "labels": {"app": "web"}}
    pod = {"apiVersion": "v1", "metadata": {"name": "check", "namespace": "shop", **hook}}
    (finding,) = findings(read(shop({"Deployment": {"spec": {"replicas": 1}}, "Pod": pod})))
    assert finding.rule == "one-replica"


@pytest.mark.parametrize(
    ("image", "port", "publishes", "is_patched"),
    [
        ("minio/minio:1", 80, False, False),
        ("minio/minio:1", 80, True, True),
        ("x/own:1", 8080, False, False),
        ("x/own:1", 80, False, True),
    ],
)
def test_a_second_service_does_not_hide_that_members_need_each_other(
    image: str, port: int, publishes: bool, is_patched: bool
) -> None:
    manifests = shop({})
    store = manifests["StatefulSet"] = manifests.pop("Deployment") | {"kind": "StatefulSet"}
    store["spec"]["template"]["spec"]["containers"] = [listening("main", image, port)]
    store["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}}]
    manifests["Service"]["spec"]["ports"] = [{"port": port}]
    peers = manifests["peers"] = deepcopy(manifests["Service"]) | {"kind": "Service"}
    peers["metadata"]["name"] = "peers"
    peers["spec"] |= {"clusterIP": "None", "publishNotReadyAddresses": publishes}
    (finding,) = findings(read(manifests))
    assert (finding.rule, bool(finding.change)) == ("no-readiness", is_patched)


@pytest.mark.parametrize("most", [1, 5])
def test_an_autoscaler_outweighs_a_name(most: int) -> None:
    autoscaler = {
        "apiVersion": "autoscaling/v2",
        "metadata": {"name": "web", "namespace": "shop"},
        "spec": {"scaleTargetRef": {"kind": "Deployment", "name": "web"}, "maxReplicas": most},
    }
    manifests = shop({"HorizontalPodAutoscaler": autoscaler})
    spec = manifests["Deployment"]["spec"]
    spec["replicas"] = 1
    spec["template"]["spec"]["containers"] = [CONTAINER | {"name": "queue-master"}]
    (finding,) = findings(read(manifests))
    assert bool(finding.change) is (most > 1)


@pytest.mark.parametrize(("name", "is_patched"), [("sql-coordinator", False), ("web-master", True)])
def test_a_workloads_name_may_be_its_role_or_its_branch(name: str, is_patched: bool) -> None:
    change = {"metadata": {"name": name}, "spec": {"replicas": 1}}
    (finding,) = findings(read(shop({"Deployment": change})))
    assert (finding.rule, bool(finding.change)) == ("one-replica", is_patched)


@pytest.mark.parametrize(
    ("name", "port", "flags", "is_patched"),
    [
        ("grpc", 8080, "--http-port=9000", True),
        ("grpc", 8080, "--grpc-port=9000", False),
        ("grpc", 8080, "--listen-addr=:9000", False),
        ("grpc", 8080, "--port=8081 --grpc-port=9000", False),
        ("grpc", 50051, "--grpc-port=9000", False),
        ("grpc", 50051, "--grpc-port=50051", True),
        ("grpc", 50051, "--listen-addr=:9000", False),
        ("grpc", 50051, "--listen-addr=:8081", True),
        ("api", 50051, "--grpc-port=9000", False),
        ("api", 50051, "--http-port=9000", True),
        ("http", 8080, "--grpc-port=9000", True),
        ("http-grpc", 8080, "--http-port=9000", False),
        ("http-grpc", 8080, "--grpc-port=9000", False),
    ],
)
def test_a_grpc_port_that_a_flag_may_have_moved(
    name: str, port: int, flags: str, is_patched: bool
) -> None:
    manifests = shop({})
    ports = [{"name": name, "containerPort": port}, {"containerPort": 8081}]
    container = listening("main", "x/own:1", port) | {"ports": ports, "args": flags.split()}
    manifests["Deployment"]["spec"]["template"]["spec"]["containers"] = [container]
    manifests["Service"]["spec"]["ports"] = [{"port": port}]
    (finding,) = findings(read(manifests))
    assert (finding.rule, bool(finding.change)) == ("no-readiness", is_patched)


@pytest.mark.parametrize(
    ("name", "port", "change", "is_patched"),
    [
        ("api", 50051, variable("GRPC_PORT", "9000"), False),
        ("http", 8080, variable("LISTEN_ADDR", "127.0.0.1:8080"), False),
        (
            "http",
            8080,
            variable("PORT", "90") | {"livenessProbe": {"httpGet": {"port": 8443}}},
            True,
        ),
        ("debug", 8080, {}, True),
        ("http", 3000, variable("LISTEN_ADDR", "127.0.0.1:3000"), False),
        (
            "api",
            50051,
            variable("ADMIN_ADDR", "localhost:8443") | {"args": ["--listen=:90"]},
            False,
        ),
        ("api", 50051, {"args": ["--grpc-port=9000", "--port=8443"]}, True),
    ],
)
def test_a_side_port_does_not_stand_in_for_a_main_port_in_doubt(
    name: str, port: int, change: Json, is_patched: bool
) -> None:
    ports = [{"name": name, "containerPort": port}, {"name": "https", "containerPort": 8443}]
    container = {"name": "main", "image": "x/own:1", "ports": ports, **change}
    (finding,) = judged(container, replicas=2, ports=[{"port": port}, {"port": 8443}])
    assert (finding.rule, bool(finding.change)) == ("no-readiness", is_patched)
