"""The table of well-known programs: their names, their role in a pod, and whether they keep data.

The checks read it to tell an application from its sidecars. ``chaosd risks`` reads it to decide
whether a second pod would be a replica. A name is only a hint, so it must never outweigh what a
kill has shown. The proxies of service meshes are in :mod:`chaosd.k8s.mesh`.
"""

import re
from collections.abc import Iterator
from enum import Enum, Flag, auto

from msgspec import Struct

EXPORTER_PORTS = range(9100, 10_000)
"""Where Prometheus's exporters have their default ports."""


class Role(Enum):
    """What a program does in a pod. If several fit, the first wins: nginx-exporter is a helper."""

    HELPER = auto()
    """Callers' requests don't come through the program: an exporter, a log shipper, a cache."""
    PROXY = auto()
    """The program only passes callers' requests on."""
    WEB_SERVER = auto()
    """The program may pass requests on, or be the application."""
    BACKEND = auto()
    """The program runs an application behind a web server, often at a Unix socket."""
    UNKNOWN = auto()

    @property
    def may_forward(self) -> bool:
        """Whether a program with this role can be in front of the application."""
        return self in (Role.PROXY, Role.WEB_SERVER)


class Trait(Flag):
    """A fact about a program that decides whether a suggested fix is safe."""

    NONE = 0
    KEEPS_NO_DATA = auto()
    """The program may listen on the port of a data store, but only forwards to that store."""
    STORE = auto()
    """The program is a data store. A second pod would be a separate store, not a replica."""
    VOTES = auto()
    """The program's members may need a majority, as in Raft. Then two can't lose one."""
    KEEPS_STATE = auto()
    """The program keeps state in its pod, unless it is configured not to."""
    MAY_POLL = auto()
    """Depending on its configuration file, a second pod would report every metric twice."""
    GENERATES_LOAD = auto()
    ONLY_METRICS = auto()
    """As a sidecar, the program serves nothing but metrics."""
    PORT_80 = auto()
    """The program's official image listens on port 80, unless it is given a configuration."""


class Program(Struct, frozen=True):
    """One row of :data:`PROGRAMS`. Several names are separated by spaces."""

    names: str
    """Names that also give the role to a longer name, as ``envoy`` does to ``front-envoy``."""
    role: Role = Role.UNKNOWN
    traits: Trait = Trait.NONE
    whole_names: str = ""
    """Names that give the role only if they stand alone: ``vector-search`` is no log shipper."""
    command: str | None = None
    """The executable of a store's server, which shows the store in an image of any name."""

    @property
    def all_names(self) -> list[str]:
        return [*self.names.split(), *self.whole_names.split()]


def _each(names: str, role: Role = Role.UNKNOWN, traits: Trait = Trait.NONE) -> Iterator[Program]:
    """Make a row for each of several programs that differ only in their name."""
    return (Program(name, role, traits) for name in names.split())


_VOTING_STORE = Trait.STORE | Trait.VOTES

PROGRAMS = (
    # Proxies in front of an application
    Program("envoy", Role.PROXY, Trait.KEEPS_NO_DATA),
    Program("ghostunnel", Role.PROXY, Trait.KEEPS_NO_DATA),
    Program("haproxy", Role.PROXY, Trait.KEEPS_NO_DATA),
    Program("stunnel", Role.PROXY, Trait.KEEPS_NO_DATA),
    Program("traefik", Role.PROXY, Trait.KEEPS_NO_DATA),
    Program("endpoints-runtime", Role.PROXY, whole_names="esp"),
    Program("grpc-web-proxy grpc-webproxy grpcweb-proxy grpcwebproxy", Role.PROXY),
    Program("keycloak-gatekeeper louketo-proxy louketoproxy", Role.PROXY),
    Program("", Role.PROXY, whole_names="kong"),
    Program("kube-rbac-proxy kube-rbacproxy", Role.PROXY),
    Program("oauth2-proxy oauth2proxy oauth-proxy oauthproxy", Role.PROXY),
    *_each("apisix krakend oathkeeper pomerium varnish workhorse", Role.PROXY),
    # Proxies that are named after their job
    Program("auth-proxy authproxy oidc-proxy oidcproxy sso-proxy ssoproxy", Role.PROXY),
    Program("reverse-proxy reverseproxy front-proxy frontproxy", Role.PROXY, whole_names="proxy"),
    Program("tls-proxy tlsproxy ssl-proxy sslproxy", Role.PROXY),
    # Web servers, and what runs behind them
    Program("caddy", Role.WEB_SERVER, Trait.PORT_80),
    Program("httpd", Role.WEB_SERVER, Trait.PORT_80, whole_names="apache apache2"),
    Program("nginx", Role.WEB_SERVER, Trait.PORT_80),
    *_each("lighttpd openresty", Role.WEB_SERVER),
    Program("fpm", Role.BACKEND, whole_names="php"),
    *_each("gunicorn puma unicorn uwsgi", Role.BACKEND),
    # Proxies between an application and its store
    Program("cloud-sql-proxy cloudsql-proxy gce-proxy", Role.HELPER, Trait.KEEPS_NO_DATA),
    Program("twemproxy nutcracker", Role.HELPER, Trait.KEEPS_NO_DATA),
    *_each("alloydb-auth-proxy mcrouter pgbouncer pgcat", Role.HELPER, Trait.KEEPS_NO_DATA),
    # Sidecars that an application calls
    Program("daprd", Role.HELPER),
    Program("", Role.HELPER, whole_names="opa"),
    # Metrics and traces
    Program("", Role.HELPER, Trait.MAY_POLL, whole_names="alloy"),
    Program("exporter", Role.HELPER, Trait.ONLY_METRICS, whole_names="metrics"),
    Program("opentelemetry-collector otel-collector otelcol", Role.HELPER, Trait.MAY_POLL),
    Program("telegraf", Role.HELPER, Trait.MAY_POLL | Trait.ONLY_METRICS),
    Program("vmagent", Role.HELPER, Trait.MAY_POLL),
    Program("xray-daemon", Role.HELPER),
    *_each("datadog-agent grafana-agent jaeger-agent statsd", Role.HELPER),
    # Logs
    Program("fluent-bit fluentbit", Role.HELPER),
    Program("log-shipper logshipper", Role.HELPER, whole_names="logs"),
    Program("rsyslog rsyslogd", Role.HELPER),
    Program("", Role.HELPER, whole_names="vector"),
    *_each("filebeat fluentd logrotate promtail", Role.HELPER),
    # Configuration and secrets
    Program("reloader", Role.HELPER, Trait.ONLY_METRICS),
    *_each("configmap-reload git-sync vault-agent", Role.HELPER),
    # Data stores. Those that are helpers often run beside an application, as its cache.
    Program("etcd", traits=_VOTING_STORE, command="etcd"),
    Program("mariadb", traits=Trait.STORE, command="mariadbd"),
    Program("", Role.HELPER, Trait.STORE, whole_names="memcached", command="memcached"),
    Program("mongo mongodb", traits=_VOTING_STORE, command="mongod"),
    Program("mysql", traits=Trait.STORE, command="mysqld"),
    Program("postgres postgresql", traits=Trait.STORE, command="postgres"),
    Program("rabbitmq", traits=_VOTING_STORE, command="rabbitmq-server"),
    Program("", Role.HELPER, Trait.STORE, whole_names="redis", command="redis-server"),
    Program("", Role.HELPER, Trait.STORE, whole_names="valkey", command="valkey-server"),
    *_each(
        """activemq cassandra clickhouse couchbase couchdb dragonfly influxdb keydb mssql percona
        pgvector postgis scylla solr timescaledb""",
        traits=Trait.STORE,
    ),
    *_each(
        """cockroach cockroachdb elasticsearch kafka minio nats neo4j opensearch qdrant redpanda
        zookeeper""",
        traits=_VOTING_STORE,
    ),
    # Other programs of which a second pod may be no replica
    *_each("consul openbao typesense vault weaviate", traits=Trait.KEEPS_STATE | Trait.VOTES),
    *_each(
        """alertmanager all-in-one azurite chroma database db elasticmq emqx ghost gitea gitlab
        grafana jaeger jenkins jupyterhub keycloak localstack loki mailhog mailpit meilisearch
        milvus mosquitto nextcloud nexus3 prometheus pushgateway registry s3mock sonarqube tempo
        victoria-metrics wiremock wordpress zeppelin zipkin""",
        traits=Trait.KEEPS_STATE,
    ),
    *_each("jmeter k6 loadgen loadgenerator locust", traits=Trait.GENERATES_LOAD),
)


class JobRunner(Struct, frozen=True):
    """One row of :data:`JOB_RUNNERS`: a program that runs or schedules background jobs.

    It shares its image with the application's web server, so only a command shows it.
    """

    name: str
    words: str
    """The words that its command has, in this order. ``start_celery_beat.sh`` has four words."""
    is_scheduler: bool = False
    """Whether a second pod may start every periodic job twice."""


JOB_RUNNERS = (
    # The first row that fits wins.
    JobRunner("Celery beat", "celery beat", is_scheduler=True),
    JobRunner("Celery beat", "celerybeat", is_scheduler=True),
    JobRunner("Celery beat", "celery --beat", is_scheduler=True),
    JobRunner("Celery beat", "celery -B", is_scheduler=True),
    JobRunner("Clockwork", "exec clockwork", is_scheduler=True),
    JobRunner("cron", "cron -f", is_scheduler=True),
    JobRunner("cron", "crond -f", is_scheduler=True),
    JobRunner("Huey", "huey consumer", is_scheduler=True),
    JobRunner("Huey", "run huey", is_scheduler=True),
    JobRunner("Laravel's scheduler", "artisan schedule work", is_scheduler=True),
    JobRunner("Laravel's scheduler", "artisan schedule run", is_scheduler=True),
    JobRunner("Supercronic", "supercronic", is_scheduler=True),
    JobRunner("Taskiq's scheduler", "taskiq scheduler", is_scheduler=True),
    JobRunner("Celery", "celery"),
    JobRunner("Celery", "celeryworker"),
    JobRunner("Delayed Job", "delayed job"),
    JobRunner("Delayed Job", "rake jobs work"),
    JobRunner("Django Q", "qcluster"),
    JobRunner("Dramatiq", "dramatiq"),
    JobRunner("Dramatiq", "rundramatiq"),
    JobRunner("GoodJob", "good job start"),
    JobRunner("Karafka", "karafka"),
    JobRunner("Laravel Horizon", "artisan horizon"),
    JobRunner("Laravel's queue worker", "artisan queue work"),
    JobRunner("Laravel's queue worker", "artisan queue listen"),
    JobRunner("Resque", "resque"),
    JobRunner("RQ", "rq worker"),
    JobRunner("RQ", "rqworker"),
    JobRunner("Shoryuken", "shoryuken"),
    JobRunner("Sidekiq", "sidekiq"),
    JobRunner("Sidekiq", "sidekiqswarm"),
    JobRunner("Solid Queue", "solid queue start"),
    JobRunner("Symfony Messenger", "messenger consume"),
    JobRunner("Taskiq", "taskiq worker"),
)


def names_with(trait: Trait) -> frozenset[str]:
    """Collect all names of the programs that have a trait."""
    return frozenset(name for row in PROGRAMS if trait in row.traits for name in row.all_names)


_STORES = names_with(Trait.STORE)
EDITIONS = frozenset(
    """server stack community enterprise ce oss ha native cluster sharded artemis galera repmgr
    xtradb""".split()
)
STORE_COMMANDS = frozenset(row.command for row in PROGRAMS if Trait.STORE in row.traits)


def name_product(image: str) -> str:
    """Name the program in an image such as ``confluentinc/cp-kafka:8`` or ``mssql/server``.

    That is its last word, apart from editions and versions. So ``kafka-ui`` is a ``ui``.
    """
    words = re.split("[/-]", re.sub(":[^/]*$", "", image.partition("@")[0]))
    return next((it for it in reversed(words) if not (it in EDITIONS or it.isdigit())), "")


def name_store_of_command(program: str) -> str | None:
    """Name the store whose server has this executable; None if there is none."""
    return next((row.all_names[0] for row in PROGRAMS if row.command == program), None)


def is_store_image(name: str) -> bool:
    """Whether an image is a well-known data store, and not a tool for one, like ``kafka-ui``."""
    product, *rest = name.split("-")
    return product in _STORES and EDITIONS.issuperset(rest)
