"""A scene for behaviour tests: processes over a simulated cluster, called step by step, or let run
in virtual time."""

import dataclasses
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any

from chaosd.config.model import Action, Configuration, Limits, Policy, Select, TargetKind
from chaosd.interfaces import Loaded
from chaosd.ledger import store
from chaosd.ledger.ledger import Intent, Ledger
from chaosd.ledger.store import LedgerStore
from chaosd.loading.load import with_spare_default
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.pods import Timings
from chaosd.schedule.times import Every
from chaosd.schedule.windows import Windows
from tests.support.sandbox import RequestRecord, Rule
from tests.support.scenes.cluster_side import NAMESPACE, Sandbox, build, connection
from tests.support.scenes.process import Clock, Ended, Process

START = datetime(2026, 3, 4, 10, 0, tzinfo=UTC)  # a Wednesday
OPEN = Windows("UTC")
LEDGER = f"/api/v1/namespaces/{NAMESPACE}/configmaps/chaosd-ledger"
LEASE = f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases/chaosd"
TOO_LATE_TO_WAIT = timedelta(seconds=29.9)
"""An attempt so long after its slot ends now, and is not tried again."""
WRITES = frozenset({"create", "update", "patch", "delete", "deletecollection"})


@dataclass
class File:
    """The configuration file, as the script writes it."""

    loaded: Loaded

    def load(self) -> Loaded:
        """What it says now."""
        return self.loaded

    def write(self, configuration: Configuration, fingerprint: str) -> None:
        """Make it say something valid."""
        self.loaded = Loaded(configuration, (), fingerprint)

    def spoil(self) -> None:
        """Make it invalid."""
        self.loaded = Loaded(self.loaded.configuration, ("it is spoiled",), "spoiled")


def policy(name: str = "web", **fields: Any) -> Policy:
    """A live policy without an age or a cooldown to wait for, every hour unless told otherwise."""
    usual: dict[str, Any] = {
        "target": TargetKind.POD,
        "action": Action.EVICT,
        "schedule": Every(timedelta(hours=1)),
        "select": Select(min_age=timedelta(0)),
        "windows": OPEN,
        "limits": Limits(),
        "deadline": timedelta(minutes=1),
        "cooldown": timedelta(0),
        "dry_run": False,
    }
    return with_spare_default(Policy(name=name, **{**usual, **fields}))


def configured(*policies: Policy, **fields: Any) -> Configuration:
    """A live configuration of these policies (none: :func:`policy`), hardly limited."""
    usual: dict[str, Any] = {
        "dry_run": False,
        "seed": "scene",
        "pause_after_outage": timedelta(0),
        "limits": Limits(per_hour=100, per_day=1000, concurrent=10),
    }
    return Configuration(windows=OPEN, policies=policies or (policy(),), **{**usual, **fields})


def nothing(_cluster: Cluster) -> None:
    """A cluster with nodes and namespaces alone."""


@dataclass
class Scene:
    """A cluster, a configuration file and processes, on one clock."""

    configuration: Configuration = field(default_factory=configured)
    fill: Callable[[Cluster], None] = nothing
    timings: Timings = field(default_factory=Timings.instant)
    start: datetime = START

    def __post_init__(self) -> None:
        self.clock = Clock(self.start)
        self.sandbox: Sandbox = build(self.fill)(self.clock)
        self.sandbox.controllers.close()
        self.sandbox.controllers = Controllers(self.sandbox.cluster, self.timings)
        self.cluster = self.sandbox.cluster
        self.file = File(Loaded(self.configuration, (), "first"))
        self.processes: list[Process] = []
        self._script: list[tuple[datetime, Callable[[], object]]] = []
        self._asked = 0

    def process(self, name: str = "a", **options: Any) -> Process:
        """A process that :meth:`run` calls; nothing of it has been called yet."""
        made = Process(self, name, **options)
        self.processes.append(made)
        return made

    def leader(self, **options: Any) -> Process:
        """The first process: it has started and leads."""
        process = self.process(**options).start()
        assert process.context.leading
        return process

    def now(self) -> datetime:
        """The cluster's time."""
        return self.clock.now()

    def seconds(self) -> float:
        """Seconds since the start."""
        return (self.now() - self.start).total_seconds()

    def at(self, seconds: float, do: Callable[[], object]) -> None:
        """Have something done, some seconds after the start, by :meth:`run`."""
        self._script.append((self.start + timedelta(seconds=seconds), do))

    def run(self, seconds: float) -> None:
        """Let everybody act for some seconds."""
        end = self.now() + timedelta(seconds=seconds)
        while True:
            wake = self.sandbox.step()
            due: list[tuple[datetime, int, Callable[[], object]]] = []
            due += [(wake, 0, lambda: None)] if wake else []
            due += [(at, 1, partial(self._take, at, do)) for at, do in self._script]
            for process in self.processes:
                if process.alive and process.awake:
                    at = self.now() + timedelta(seconds=process.due()[0] - self.clock.boot())
                    due.append((at, 2, process.act))
            at, _, do = min(due, key=lambda item: item[:2], default=(end, 0, lambda: None))
            if at > end or not due:
                self.clock.set(max(end, self.now()))
                return
            self.clock.set(max(at, self.now()))
            do()

    def _take(self, at: datetime, do: Callable[[], object]) -> None:
        self._script.remove((at, do))
        do()

    def settle(self) -> None:
        """Let the controllers do what is due at this instant."""
        self.sandbox.step()

    # --- what people and faults do

    def fault(self, **rule: Any) -> None:
        """Put a fault in force."""
        self.sandbox.api.faults.add(Rule(**rule))

    def ledger(self) -> Ledger:
        """The ledger as it lies in the cluster."""
        item = self.cluster.get("configmaps", NAMESPACE, "chaosd-ledger")
        assert item is not None, "there is no ledger"
        return store.decode(item["data"]["ledger.json"])

    def rewrite(self, change: Callable[[Ledger], Ledger]) -> None:
        """Change the ledger behind everybody's back."""
        self.write(store.encode(change(self.ledger())))

    def write(self, text: str) -> None:
        """Put any text in the ledger's place."""
        with self.cluster.edit("configmaps", NAMESPACE, "chaosd-ledger") as item:
            item["data"]["ledger.json"] = text

    def store(self) -> LedgerStore:
        """The ledger, as a person's command has it."""
        return LedgerStore(connection(self.sandbox, self.clock).ledger)

    # --- what was seen

    def asked(self) -> list[RequestRecord]:
        """The requests since the last call."""
        requests = self.sandbox.api.journal.requests
        new, self._asked = requests[self._asked :], len(requests)
        return new

    def writes(self) -> list[str]:
        """The writes since the last call, but those that were refused, as ``VERB PATH``."""
        return [
            f"{request.verb} {request.path}"
            for request in self.asked()
            if request.verb in WRITES and request.took_effect and (request.status or 200) < 300
        ]

    def victims(self) -> list[str]:
        """The pods that were removed, as ``namespace/name``."""
        return [f"{removal.namespace}/{removal.name}" for removal in self.sandbox.removals()]

    def events(self, reason: str = "") -> list[dict[str, Any]]:
        """The Events (of one reason)."""
        result = self.cluster.all("events")
        return [item for item in result if reason in ("", item["reason"])]


def codes(ended: Ended) -> set[Code]:
    """Why an attempt ended as it did."""
    return {reason.code for reason in ended.reasons}


def only(scene: Scene) -> Intent:
    """The one intent that there is, open or closed."""
    (intent,) = scene.ledger().all_intents()
    return intent


def changed(configuration: Configuration, **fields: Any) -> Configuration:
    """The configuration with other global settings."""
    return dataclasses.replace(configuration, **fields)
