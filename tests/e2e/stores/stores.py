"""The databases and queues: how each is started, who leads it, and how it is made to lag."""

import json
import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import ClassVar

from tests.e2e.cluster import PATIENCE
from tests.e2e.manifests import Json
from tests.e2e.stores.manifests import (
    MEMBERS,
    OPT_IN,
    WITNESSES,
    Site,
    member_services,
    ready_when,
    resource,
    service,
)
from tests.e2e.stores.place import Place
from tests.e2e.stores.witnesses import own_witness, ready_made_witness
from tests.support.waiting import until

_RBAC = "rbac.authorization.k8s.io"


def eventually[T](ask: Callable[[], T | None], what: str) -> T:
    """Wait for a store that is starting or failing over. Each question costs a ``kubectl exec``."""

    def ask_slowly() -> T | None:
        try:
            answer = ask()
        except AssertionError:
            answer = None
        if not answer:
            time.sleep(3)
        return answer

    return until(ask_slowly, what, PATIENCE)


class Store(ABC):
    protocol: ClassVar[str]
    """As scripts/client.py names it."""
    workload: ClassVar[str] = "StatefulSet/db"
    host: str
    """The Service that clients connect to."""

    @abstractmethod
    def manifests(self, site: Site) -> list[Json]: ...

    @abstractmethod
    def set_up(self, place: Place) -> None:
        """Wait until it runs, and create what the client needs."""

    @abstractmethod
    def witness(self, place: Place, replicas: int) -> list[Json]:
        """Return the manifests of its witness."""

    @abstractmethod
    def primary(self, place: Place) -> str:
        """The name of the pod that takes writes."""

    def standby(self, place: Place) -> str:
        """The name of a pod that doesn't."""
        primary = self.primary(place)
        return next(pod for member in range(MEMBERS) if (pod := f"db-{member}") != primary)


@dataclass(frozen=True)
class Patroni(Store):
    protocol = "postgresql"
    is_synchronous: bool = False
    host: str = "primary"

    def manifests(self, site: Site) -> list[Json]:
        mode = json.dumps(self.is_synchronous)
        patroni = site.container("patroni", "bash", "patroni.sh", SYNCHRONOUS=mode)
        patroni |= ready_when(httpGet={"path": "/health", "port": 8008})
        verbs = ["create", "delete", "get", "list", "patch", "update", "watch"]
        rule = {"apiGroups": [""], "resources": ["configmaps", "pods"], "verbs": verbs}
        binding = {
            "roleRef": {"apiGroup": _RBAC, "kind": "Role", "name": "patroni"},
            "subjects": [{"kind": "ServiceAccount", "name": "patroni"}],
        }
        members = site.members(patroni, serviceAccountName="patroni")
        members[-1]["spec"]["template"]["metadata"]["labels"]["cluster-name"] = "db"
        ports = {"postgresql": 5432}
        manifests = [
            resource("v1", "ServiceAccount", "patroni"),
            resource(f"{_RBAC}/v1", "Role", "patroni", rules=[rule]),
            resource(f"{_RBAC}/v1", "RoleBinding", "patroni", **binding),
            service("primary", {"app": "db", "role": "primary"}, ports),
            service("replicas", {"app": "db", "role": "replica"}, ports),
            *members,
        ]
        if self.host == "pgbouncer":
            pgbouncer = site.container("pgbouncer", "bash", "pgbouncer.sh")
            manifests += [
                service("pgbouncer", {"app": "pgbouncer"}, ports),
                site.deployment(pgbouncer),
            ]
        return manifests

    def set_up(self, place: Place) -> None:
        place.wait_for("db", MEMBERS)
        if self.is_synchronous:
            self.standby(place)  # until there is one, each commit waits
        self.sql(
            place,
            """CREATE ROLE shop LOGIN PASSWORD :'password';
            CREATE DATABASE shop OWNER shop;
            \\connect shop shop
            CREATE TABLE orders (run text, number int);""",
        )
        password = "ALTER ROLE chaosd_witness PASSWORD :'password';"
        self.sql(place, (WITNESSES / "postgresql.sql").read_text() + password)

    def witness(self, place: Place, replicas: int) -> list[Json]:
        url = f"--url=postgresql://chaosd_witness@{self.host}:5432/chaosd_witness"
        return ready_made_witness(place, "postgresql", [url], replicas)

    def sql(self, place: Place, script: str) -> str:
        psql = 'psql -qAt -h /tmp -U postgres -v ON_ERROR_STOP=1 -v "password=$PASSWORD"'
        return place.run(self.primary(place), "sh", "-c", psql, stdin=script)

    def primary(self, place: Place) -> str:
        pods = eventually(lambda: place.pods("app=db,role=primary"), "a primary")
        return pods[0]["metadata"]["name"]

    def standby(self, place: Place) -> str:
        """The synchronous standby, if there should be one."""
        if not self.is_synchronous:
            return super().standby(place)
        query = "SELECT application_name FROM pg_stat_replication WHERE sync_state = 'sync'"
        return eventually(lambda: self.sql(place, query).strip(), "a synchronous standby")

    def stop_replication(self, place: Place) -> None:
        """The standbys stay Ready, and get no more WAL from this primary."""
        rules = "/data/postgresql/data/pg_hba.conf"
        place.run(self.primary(place), "sed", "-i", "/^host replication/d", rules)
        self.sql(
            place,
            """SELECT pg_reload_conf(), pg_sleep(1);
            SELECT pg_terminate_backend(pid) FROM pg_stat_replication;""",
        )

    def pause(self, place: Place) -> None:
        place.run("db-0", "patronictl", "-c", "/tmp/patroni.yaml", "pause", "--wait")


@dataclass(frozen=True)
class Sentinel(Store):
    """Three Redis servers, each with a Sentinel in its pod."""

    protocol = "redis"
    settings: tuple[str, ...]
    down_after: int = 30
    """Seconds until the Sentinels give up on a master. 30 is their default."""
    awaits_failover: bool = False
    """Whether a master that restarts waits until another one has been chosen."""
    host: str = "sentinel"

    def manifests(self, site: Site) -> list[Json]:
        awaits = json.dumps(self.awaits_failover)
        command = ("bash", "redis.sh", "server", *self.settings)
        server = site.container("redis", *command, AWAITS_FAILOVER=awaits)
        server |= ready_when(tcpSocket={"port": 6379})
        down_after = str(self.down_after * 1000)
        sentinel = site.container(
            "sentinel", "bash", "redis.sh", "sentinel", DOWN_AFTER_MS=down_after
        )
        sentinel |= ready_when(tcpSocket={"port": 26379})
        ports = {"redis": 6379, "sentinel": 26379}
        return [
            *member_services(ports),
            service("sentinel", {"app": "db"}, ports),
            *site.members(server, sentinel),
        ]

    def set_up(self, place: Place) -> None:
        place.wait_for("db", MEMBERS)
        for member in range(MEMBERS):
            pod = f"db-{member}"
            eventually(partial(self._knows_all, place, pod), f"the Sentinel of {pod}")

    def witness(self, place: Place, replicas: int) -> list[Json]:
        sentinels = [f"--sentinel=redis://db-{member}:26379" for member in range(MEMBERS)]
        address = ["--url=redis://chaosd-witness@db", *sentinels]
        return ready_made_witness(place, "redis", address, replicas)

    def _knows_all(self, place: Place, pod: str) -> bool:
        return "slaves=2,sentinels=3" in place.run(
            pod, "redis-cli", "-p", "26379", "info", "sentinel"
        )

    def primary(self, place: Place) -> str:
        ask = ("redis-cli", "-p", "26379", "sentinel", "get-master-addr-by-name", "db")
        return place.run("db-0", *ask).split()[0]

    def save_snapshot(self, place: Place) -> None:
        place.run(self.primary(place), "redis-cli", "save")

    def delay_syncs(self, place: Place) -> None:
        """A new replica is Ready at once, and stays empty as if the data took an hour to copy."""
        place.run(
            self.primary(place), "redis-cli", "config", "set", "repl-diskless-sync-delay", "3600"
        )

    def replace_replicas(self, place: Place) -> None:
        primary = self.primary(place)
        place.kubectl(
            "delete", "pods", "-l", "app=db", f"--field-selector=metadata.name!={primary}"
        )
        place.wait_for("db", MEMBERS)


@dataclass(frozen=True)
class JetStream(Store):
    protocol = "nats"
    host: str = "nats"

    def manifests(self, site: Site) -> list[Json]:
        server = site.container("nats", "nats-server", "--config", "nats.conf")
        server |= ready_when(httpGet={"path": "/healthz", "port": 8222})
        return [
            *member_services({"cluster": 6222}),
            service("nats", {"app": "db"}, {"nats": 4222}),
            *site.members(server),
        ]

    def set_up(self, place: Place) -> None:
        """Each stream holds its own elections, so client and witness share one."""
        place.wait_for("db", MEMBERS)
        stream = {"name": "WITNESS", "subjects": ["orders.>", "witness"], "num_replicas": MEMBERS}
        eventually(partial(self.ask, place, "STREAM.CREATE.WITNESS", stream), "the stream")

    def witness(self, place: Place, replicas: int) -> list[Json]:
        return own_witness(place, self.workload, "nats_witness.py", NATS_URL="nats://nats:4222")

    def ask(self, place: Place, subject: str, body: Json | None = None) -> Json:
        request = ("python", "nats_request.py", f"$JS.API.{subject}", json.dumps(body))
        return json.loads(place.run("deployment/client", *request))

    def primary(self, place: Place) -> str:
        read = partial(self.ask, place, "STREAM.INFO.WITNESS")
        return eventually(lambda: read()["cluster"].get("leader"), "a leader")


@dataclass(frozen=True)
class Queue(Store):
    """Two workers without a Service, and a Redis that nobody kills."""

    protocol = "queue"
    workload = "Deployment/worker"
    manner: str
    host: str = "queue"
    redelivery: int = 0
    """Seconds for which its witness waits before it counts a missing job as lost."""

    def manifests(self, site: Site) -> list[Json]:
        redis = site.container("queue", "redis-server", "--protected-mode", "no", "--save", "")
        redis |= ready_when(tcpSocket={"port": 6379})
        return [service("queue", {"app": "queue"}, {"redis": 6379}), site.deployment(redis)]

    def set_up(self, place: Place) -> None:
        place.wait_for("queue")
        worker = place.site.container("worker", "python", "worker.py", self.manner)
        workers = place.site.deployment(worker, replicas=2, grace=30)
        workers["metadata"]["labels"] = OPT_IN
        place.apply([workers])
        place.wait_for("worker", 2)

    def witness(self, place: Place, replicas: int) -> list[Json]:
        return own_witness(
            place, self.workload, "queue_witness.py", REDELIVERY_SECONDS=str(self.redelivery)
        )

    def primary(self, place: Place) -> str:
        return place.wait_for("worker", 2)[0]["metadata"]["name"]
