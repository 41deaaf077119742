"""A shop in a simulated cluster behind real HTTP, and a chaosd that leads in it."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from functools import cached_property, partial
from pathlib import Path

import msgspec

from chaosd.config.model import Action, TargetKind
from chaosd.daemon.wiring import Connection, build_context, connect
from chaosd.kill.attempt import Attempts
from chaosd.kill.lead import Lead
from chaosd.ledger import store
from chaosd.ledger.ledger import Intent, Leader, Ledger, Result, Step, Verdict, Victim
from chaosd.ledger.rules import pending_requests
from chaosd.ledger.store import LEDGER_UID
from chaosd.loading.load import FileSettings
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.pods import Timings
from chaosd.sandbox.server import AcceleratedClock
from tests.cli.support import Answer, chaosd, config, installed
from tests.support import scenarios
from tests.support.sandbox import SandboxServer
from tests.support.tape import Tape
from tests.support.waiting import PATIENCE

WEB = "shop/Deployment/web"
FILE = """
dryRun: false
seed: abc
windows: {allow: always}
policies:
  - name: web
    target: pod
    action: evict
    schedule: {every: 1h}
    select: {names: "^web$"}
  - name: mean
    target: pod
    action: evict
    schedule: {meanTimeBetweenKills: 1d, minGap: 3h}
    dryRun: true
"""


class Shop:
    """The cluster, its server (whose clock may be ``ahead`` of ours), and a configuration file."""

    def __init__(self, folder: Path, ahead: timedelta = timedelta(0)) -> None:
        self.folder = folder
        clock = AcceleratedClock(datetime.now(UTC) + ahead)
        self.cluster = Cluster(clock.now, seed=5)
        with self.cluster.backdated(timedelta(days=1)):
            for name in ("kube-system", "chaosd"):
                scenarios.namespace(self.cluster, name)
            for name in ("node-a", "node-b"):
                scenarios.node(self.cluster, name)
            scenarios.deployment(self.cluster, "shop", "web", 3, opt_in=True)
            scenarios.deployment(self.cluster, "shop", "api", 3, opt_in=True)
            scenarios.deployment(self.cluster, "shop", "shy", 2)
            scenarios.pdb(self.cluster, "shop", "api", min_available=3)
            scenarios.settle(self.cluster)
        self.server = SandboxServer(
            self.cluster, controllers=partial(Controllers, timings=Timings.instant())
        )
        self.file = config(folder, FILE)
        self.kubeconfig = folder / "kubeconfig"

    @property
    def now(self) -> datetime:
        return self.cluster.now().replace(microsecond=0)

    def say(self, *args: object, stdin: str = "", **environ: str) -> Answer:
        """Give a command to this cluster."""
        return chaosd(*args, stdin=stdin, KUBECONFIG=str(self.kubeconfig), **environ)

    def run(self, *args: object) -> Answer:
        """Like ``say``, but run the installed program, whose imports are lazy."""
        return installed(*args, KUBECONFIG=str(self.kubeconfig))

    def connect(self) -> Connection:
        return connect(str(self.kubeconfig))

    @cached_property
    def connection(self) -> Connection:
        """The test's own. A thread beside a command must not open another one: a first request
        walks through the environment, and fails if Typer removes a variable meanwhile."""
        return self.connect()

    def write(self, ledger: Ledger | str) -> None:
        """Put a ledger there that the lease names, as a daemon leaves it that ran before."""
        connection = self.connection
        text = ledger if isinstance(ledger, str) else store.encode(ledger)
        result = connection.ledger.read()
        if result is not None:
            connection.ledger.swap(result, text)
            return
        made = connection.ledger.create(text, {})
        connection.lease.create("{}", {LEDGER_UID: made.uid})

    def ledger(self) -> Ledger:
        result = self.connection.ledger.read()
        assert result is not None
        return store.decode(result.text)

    def annotate(self, why: str) -> None:
        """As ``kubectl annotate`` does."""
        with self.cluster.edit("configmaps", "chaosd", "chaosd-ledger") as item:
            item["metadata"].setdefault("annotations", {})["chaosd.io/halt"] = why

    def pods(self, app: str) -> list[str]:
        return sorted(
            name
            for namespace, name in self.cluster.keys("pods")
            if namespace == "shop" and name.startswith(f"{app}-")
        )

    def intent(self, strike_in: float, **changes: object) -> Intent:
        """An intent on a pod of web, reserved by somebody and not settled."""
        name = self.pods("web")[0]
        pod = self.cluster.get("pods", "shop", name)
        assert pod is not None
        meta = pod["metadata"]
        victim = Victim("shop", name, meta["uid"], meta["resourceVersion"])
        at = self.now - timedelta(minutes=1)
        step = Step(1, victim, at, self.now + timedelta(seconds=strike_in))
        intent = Intent(
            id=f"{1:020x}",
            action_id="web/*/then#0",
            policy="web",
            target=TargetKind.POD,
            action=Action.EVICT,
            workload=WEB,
            victim=victim,
            reserved_at=at,
            deadline=600,
            recover_by=at + timedelta(minutes=10),
            locks=(WEB,),
            steps=(step,),
        )
        return msgspec.structs.replace(intent, **changes)

    def holding(self, *intents: Intent) -> Ledger:
        """A ledger in which these are open."""
        leader = Leader("chaosd-0", 1, self.now - timedelta(hours=1))
        return Ledger(leader=leader, intents={intent.id: intent for intent in intents})

    def unrecovered(self) -> Ledger:
        """A ledger in which web did not heal."""
        return self.holding(
            self.intent(
                -50,
                steps=(),
                result=Result.KILLED,
                settled_at=self.now - timedelta(minutes=30),
                verdict=Verdict.NOT_RECOVERED,
                verdict_at=self.now - timedelta(minutes=20),
            )
        )


@contextmanager
def leading(shop: Shop) -> Iterator[Tape]:
    """A chaosd that leads and takes requests until the block ends."""
    tape, ended, started = Tape(), threading.Event(), threading.Event()
    settings = FileSettings(shop.file, {})
    context = build_context(shop.connect(), settings, tape, "chaosd-0.test")
    lead, attempts = Lead(context), Attempts(context)

    def run() -> None:
        while not ended.is_set():
            lead.step()
            if context.leading:
                for request in pending_requests(context.store.read().ledger, context.clock.now()):
                    attempts.run_request(request)
            started.set()
            ended.wait(0.1)

    shop.connection.ledger.read()  # its first request, before any command runs
    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    try:
        assert started.wait(PATIENCE)
        yield tape
    finally:
        ended.set()
        thread.join(PATIENCE)
