"""Small signs in a manifest that make a fix harmful, or that only seem to."""

import json
from copy import deepcopy
from pathlib import Path

import pytest

from chaosd.findings import Finding
from tests.risks import scans
from tests.risks.repository import app, budget, deployment, documents, scan, write
from tests.risks.sandboxed import lab_with
from tests.risks.shop import CONTAINER, Json, findings, has_no_doubt, read, shop
from tests.support.tables import named_rows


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


@named_rows(
    ("change", "sign"),
    {
        "SQL Server image": (
            {"image": "mcr.microsoft.com/mssql/server:2022-latest"},
            "mssql/server",
        ),
        "Redis command": ({"command": ["/usr/bin/redis-server"]}, "redis-server"),
        "SQLite URL": (variable("DATABASE_URL", "sqlite:////srv/app.db"), "DATABASE_URL"),
        "broker ID": (variable("KAFKA_BROKER_ID", "1"), "KAFKA_BROKER_ID"),
        "GPU": ({"resources": {"limits": {"nvidia.com/gpu": 1}}}, "nvidia.com/gpu"),
        "SNMP exporter": ({"image": "prom/snmp-exporter:v1"}, "every metric twice"),
        "SQL exporter": (
            {"image": "x/sql_exporter", "args": ["--web.listen-address=:9399"]},
            "every metric twice",
        ),
        "scraper": ({"args": ["-promscrape.config=/etc/scrape.yaml"]}, "every metric again"),
        "collector": ({"image": "otel/opentelemetry-collector-contrib:1"}, "polls twice"),
        "emulator": ({"image": "x/pubsub-emulator:1"}, "emulator"),
        "fake server": ({"image": "x/fake-gcs-server:1"}, "emulator"),
        "image ends in db": ({"image": "x/surrealdb:2"}, "data store"),
        "name ends in db": ({"name": "orders-db"}, "data store"),
        "master argument": ({"args": ["start", "master"]}, "only one"),
        "Selenium hub": ({"image": "selenium/hub:4"}, "only one"),
        "load generator": ({"command": ["locust"]}, "double the load"),
        "sink flag": ({"args": ["--sink=influxdb:http://db"]}, "every metric again"),
        "master in the name": ({"name": "spark-master"}, "only one"),
        "in-memory flag": ({"args": ["-jar", "tables.jar", "-inMemory"]}, "inmemory"),
        "data directory": ({"args": ["--data-dir", "/srv"]}, "data-dir"),
        "sessions in memory": (variable("SESSION_STORE", "memory"), "session-store"),
        "SQLite flag": ({"args": ["--db-path=sqlite://a.db"]}, "db-path"),
        "RocksDB URL": (variable("STORAGE_PATH", "rocksdb:///srv"), "storage-path"),
        "memory URL": (variable("STORAGE_PATH", "memory://"), "storage-path"),
        "memfs URL": (variable("STORAGE_PATH", "memfs://a"), "storage-path"),
        "file URL as a default": (variable("STORAGE_PATH", "${URL:-file://data}"), "storage-path"),
        "inmemory URL": (variable("DB_PATH", "inmemory://a"), "db-path"),
        "variable JDBC driver": (variable("DB_PATH", "jdbc:$(DRIVER)://a"), "db-path"),
        "DuckDB URL": (variable("DB_PATH", "duckdb://a.db"), "db-path"),
        "store on localhost": (variable("DB_PATH", "redis://localhost"), "db-path"),
        "store on IPv4 loopback": (
            variable("DB_PATH", "postgres://shop:word@127.0.0.1:5432/shop"),
            "db-path",
        ),
        "store on IPv6 loopback": (variable("STORAGE_PATH", "http://[::1]:9000/x"), "storage-path"),
        "database master": (
            variable("DATABASE_MODE", "master") | {"image": "x/database-node:1"},
            "only one",
        ),
        "Spark master": (variable("SPARK_MODE", "master"), "only one"),
        "Trino coordinator": (variable("TRINO_NODE_ROLE", "coordinator"), "only one"),
        "sink variable": (variable("SINK", "influxdb"), "every metric again"),
        "operator": ({"image": "x/backup-operator-v2:1"}, "controller"),
    },
)
def test_no_second_pod_is_offered(change: Json, sign: str) -> None:
    manifests = shop({"Deployment": {"spec": {"replicas": 1}}})
    manifests["Deployment"]["spec"]["template"]["spec"]["containers"] = [CONTAINER | change]
    for (finding,) in (findings(read(manifests)), scans.scan(lab_with(manifests.values()))[0]):
        assert (finding.rule, finding.change) == ("one-replica", ())
        assert sign in finding.check


def test_an_exporter_of_something_else_raises_no_doubt() -> None:
    (finding,) = judged(CONTAINER | {"image": "registry.example/invoice-exporter:1"})
    assert has_no_doubt(finding)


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
def test_a_sidecar_without_state_raises_no_doubt(sidecar: Json) -> None:
    (finding,) = judged(CONTAINER, {"name": "sidecar", **sidecar})
    assert has_no_doubt(finding)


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
def test_the_budget_of_a_small_store_is_not_loosened(replicas: int, price: str | None) -> None:
    (finding,) = judged(CONTAINER | {"image": "etcd:3"}, replicas=replicas, limit=0)
    assert bool(finding.change) is (price is None)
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


@named_rows(
    "change",
    {
        "local in the image": {"image": "x/local-news:1"},
        "hub with a master branch": {"image": "x/partner-hub:1", "args": ["--branch", "master"]},
        "database admin": {"image": "x/db-admin:1"},
        "pooler named db": {"image": "x/pgbouncer:1", "name": "db"},
        "in-memory turned off": {"args": ["--in-memory=false"]},
        "S3 bucket": variable("STORAGE_PATH", "s3://bucket/x"),
        "cache in memory": variable("CACHE_BACKEND", "memory"),
        "Git branch": variable("GIT_BRANCH", "master"),
        "role of its database": variable("DB_ROLE", "master"),
        "HDFS": variable("STORAGE_PATH", "hdfs:///x"),
        "bucket named localhost": variable("STORAGE_PATH", "s3://localhost-backups/x"),
        "user named localhost": variable("DB_PATH", "postgres://localhost:word@db/shop"),
        "remote URL with a driver": variable("DB_PATH", "postgresql+asyncpg://db/shop"),
        "variable scheme": variable("STORAGE_PATH", "$(SCHEME)://bucket"),
        "sessions in Redis": variable("SESSION_STORE", "redis"),
        "metrics on the Kafka port": {
            "ports": [*CONTAINER["ports"], {"name": "metrics", "containerPort": 9092}]
        },
    },
)
def test_what_only_resembles_a_store_raises_no_doubt(change: Json) -> None:
    (finding,) = judged(CONTAINER | change)
    assert has_no_doubt(finding)


PAGES = {"name": "pages", "mountPath": "/usr/share/nginx/html"}
GOSSIPS = {"ports": [{"containerPort": 80}, {"name": "cluster-port", "containerPort": 7946}]}
KNOWS_NAMESPACE = {
    "env": [
        {"name": "POD_NAMESPACE", "valueFrom": {"fieldRef": {"fieldPath": "metadata.namespace"}}}
    ]
}


def declares(port: int) -> Json:
    return {"ports": [{"containerPort": port}]}


def listening(name: str, image: str, port: int, *args: str) -> Json:
    return {"name": name, "image": image, "ports": [{"containerPort": port}], "args": args}


@named_rows(
    ("change", "port", "is_patched"),
    {
        "HTTP port": ({}, 80, False),
        "declared port": (declares(80), 80, True),
        "TLS port": ({}, 8443, False),
        "nginx declares another port": (
            {"image": "nginx:1", "ports": [{"containerPort": 8080}]},
            8080,
            False,
        ),
        "SERVER_PORT differs": (
            variable("SERVER_PORT", "9000") | {"ports": [{"containerPort": 80}]},
            80,
            False,
        ),
        "METRICS_PORT differs": (variable("METRICS_PORT", "9090") | declares(8080), 8080, True),
        "metrics moved": ({"args": ["--metrics-bind-address=:8443"]}, 8080, False),
        "metrics off": ({"args": ["--metrics-bind-address", "0"]}, 8080, False),
        "metrics on the port": ({"args": ["--metrics-bind-address=:8080"]}, 8080, True),
        "metrics moved, port set": (
            {"args": ["--metrics-bind-address=:8443", "--port=8080"]},
            8080,
            True,
        ),
        "listens on loopback": (variable("LISTEN_ADDR", "127.0.0.1:8080"), 8080, False),
        "listens everywhere": (variable("LISTEN_ADDR", "0.0.0.0:8080"), 8080, True),
        "client of localhost": (variable("API_ADDR", "localhost:8080"), 8080, True),
        "binds localhost in a shell": (
            {"command": ["sh", "-c", "serve --bind localhost:8080 --quiet"]},
            8080,
            False,
        ),
        "nginx default": ({"image": "nginx:1"}, 80, True),
        "nginx ignores PORT": (variable("PORT", "8080") | {"image": "nginx:1"}, 8080, False),
        "nginx with pages": ({"image": "nginx:1", "volumeMounts": [PAGES]}, 8080, False),
        "nginx with pages and config": (
            {"image": "nginx:1", "volumeMounts": [PAGES, {"name": "a", "mountPath": "/etc/x"}]}
            | declares(8080),
            8080,
            True,
        ),
        "HTTP_PORT differs": (
            variable("HTTP_PORT", "9000") | {"ports": [{"containerPort": 80}]},
            80,
            False,
        ),
        "HTTP_PORT beside another port": (
            variable("HTTP_PORT", "9000") | {"ports": [{"containerPort": 5051}]},
            5051,
            True,
        ),
        "gossips": (GOSSIPS, 80, True),
        "knows its namespace": (KNOWS_NAMESPACE | declares(80), 80, True),
        "gossips and knows its namespace": (GOSSIPS | KNOWS_NAMESPACE, 80, False),
        "nginx on another port": ({"image": "nginx:1"}, 8080, False),
        "nginx with config": (
            {"image": "nginx:1", "volumeMounts": [{"name": "a", "mountPath": "/etc/x"}]}
            | declares(8080),
            8080,
            True,
        ),
        "unprivileged nginx": (
            {"image": "nginxinc/nginx-unprivileged:1"} | declares(8080),
            8080,
            True,
        ),
        "InfluxDB default": ({"image": "x/shop-influxdb-amd64:1"}, 8086, False),
        "unknown port": ({}, 7313, False),
        "Redis default": ({"image": "redis:7"}, 6379, False),
        "operator": ({"image": "x/backup-operator"}, 8080, False),
        "listen flag matches": ({"args": ["--listen", ":7313"]}, 7313, True),
        "listen flag differs": ({"args": ["--listen", ":7313"]}, 80, False),
        "port of a dependency": ({"args": ["--redis-port=6379"]} | declares(80), 80, True),
        "port of the liveness probe": ({"livenessProbe": {"httpGet": {"port": 443}}}, 443, True),
        "PORT matches": (variable("PORT", "443"), 443, True),
        "PORT differs": (variable("PORT", "3000"), 80, False),
        "PORT differs from the declared": (
            variable("PORT", "3000") | {"ports": [{"containerPort": 80}]},
            80,
            False,
        ),
        "quorum through its Service": (
            variable("QUORUM_VOTERS", "1@web:9093") | declares(80),
            80,
            False,
        ),
        "quorum on localhost": (
            variable("QUORUM_VOTERS", "1@localhost:9093") | declares(80),
            80,
            True,
        ),
    },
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


@pytest.mark.parametrize(("name", "is_plain"), [("sql-coordinator", False), ("web-master", True)])
def test_a_workloads_name_may_be_its_role_or_its_branch(name: str, is_plain: bool) -> None:
    change = {"metadata": {"name": name}, "spec": {"replicas": 1}}
    (finding,) = findings(read(shop({"Deployment": change})))
    assert (finding.rule, has_no_doubt(finding)) == ("one-replica", is_plain)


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
