"""A year of a database whose witness has every kind of trouble.

Nothing is killed against its word, and chaosd says of each kill only what really happened.
"""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any

from chaosd.calls import CallFailed
from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.outcome import Outcome
from chaosd.ledger.ledger import Intent
from chaosd.ledger.store import LedgerStore, decode
from chaosd.ledger.witness_rules import forgive_loss, revisable_workloads
from chaosd.ledger.witnessed import Witnessed
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Change
from chaosd.sandbox.scenarios import witness
from tests.support import scenarios
from tests.support.daemon import Died
from tests.years.checks import SLACK, Rules, Schedule, wished
from tests.years.victims import HELPERS
from tests.years.world import going, serves
from tests.years.year import FILE, LEDGER, START, Year

DB = "store/StatefulSet/db"
TOLERANCE = 10
POLICIES = """policies:
  - {{name: store, target: pod, action: evict, schedule: {{cron: "0,20 9-16 * * *"}},
     deadline: 2m, cooldown: 0s, spareFailed: false, select: {{minAge: 0s}}}}
  - {{name: nodes, target: node, action: drain, hold: 5s, schedule: {{cron: "40 9,13 * * *"}},
     deadline: 3m, cooldown: 0s, spareFailed: false, select: {{minAge: 0s}}}}
"""
TROUBLES: dict[str, tuple[str, object, object]] = {
    "unsafe": ("safe", False, True),
    "slow": ("is_silent", True, False),
    "garbage": ("garbage", "chaosd_witness_safe{ \x1b[31m", None),
    "huge": ("garbage", "#" * 300_000, None),
    "falling": ("reads_back_until", START, None),
}
"""What each sets in the witness's script, and what it sets when it ends."""
_REDELIVERY_SECONDS = 60
_SPARING = {"unsafe", "slow", "garbage", "huge"}
_CHOSEN_WITHIN = timedelta(minutes=3)
"""The witness's pod is looked up when the victim is chosen, and a process may then stand still."""


@dataclass
class Blow:
    """What it really cost when chaosd took a pod of db."""

    at: datetime
    lost: int
    outage: int
    delay: int = 0
    """Seconds for which the witness goes on with its checks before it counts the loss."""


class YearWithWitness(Year):
    """People forgive losses. They leave the ledger alone, since it must remember those."""

    template = FILE.partition("etcd:")[0] + POLICIES

    def __init__(self, seed: int, folder: Path) -> None:
        self._blows: list[Blow] = []
        self._troubles: list[tuple[datetime, str]] = [(START, "")]
        self._ready: list[tuple[datetime, int]] = [(START, 1)]
        self._unforgiven: list[tuple[datetime, bool]] = [(START, False)]
        self._restarts: list[datetime] = []
        self._told: dict[str, Intent] = {}
        self._is_calm = False
        self._own_losses: list[datetime] = []
        self._unblamed: set[datetime] = set()
        super().__init__(seed, folder)
        self._schedules = dict.fromkeys(("store", "nodes"), Schedule("", gap=timedelta(seconds=1)))

    def fill(self) -> None:
        """Three pods of db and its witness, on nodes of which two opted in."""
        cluster = self.cluster
        for name in ("default", "kube-system", "chaosd", HELPERS, "store"):
            scenarios.namespace(cluster, name)
        for number in range(3):
            self._opted[f"node-{number}"] = [(START, "true" if number < 2 else "")]
            scenarios.node(cluster, f"node-{number}", zone="a", opt_in=number < 2 or None)
        self._opted |= {"store/db": [(START, "true")], "store/db-witness": [(START, "")]}
        scenarios.stateful_set(cluster, "store", "db", 3, opt_in=True)
        self.script = witness(cluster, "statefulsets.apps", "store", "db")
        self.script.tolerance = TOLERANCE
        scenarios.settle(cluster)

    def write(self, rules: Rules) -> None:
        """Other years test the limits."""
        super().write(replace(rules, per_hour=100, per_day=100))

    # --- what the cluster sees

    def see(self, change: Change) -> None:
        """Also count the witness's pods."""
        super().see(change)
        if change.resource == "pods" and "witness" in change.key[-1]:
            self._ready.append((self.now(), sum(map(serves, self._witness_pods()))))

    def _witness_pods(self) -> list[Any]:
        pods = self.cluster.all("pods", "store")
        return [pod for pod in pods if "witness" in pod["metadata"]["name"] and not going(pod)]

    def _see_removal(self, name: str, old: Any) -> None:
        super()._see_removal(name, old)
        if "witness" in name:
            self.counts["witnesses drained"] += 1
            return
        assert self.sending
        if (troubles := set(wished(self._troubles, self.sending.sent))) <= _SPARING:
            self.fail(f"{name} was taken while its witness was {troubles}")
        if all(wished(self._unforgiven, self.sending.sent)):
            self.fail(f"{name} was taken although db had lost data")
        lost = 2 if len(self._blows) % 3 == 1 else 0
        delay = _REDELIVERY_SECONDS if len(self._blows) % 6 == 1 else 0
        blow = Blow(self.now(), lost, self.random.choice((0, 4, 4, 14)), delay)
        self.tell(f"that costs {blow}")
        self._blows.append(blow)
        self.script.fail(blow.outage)
        self.script.lose(blow.lost, after=blow.outage + 1 + delay)
        if self.random.random() < 0.4:
            self.after(self.random.uniform(0, 15), self._upset)
        if self.random.random() < 0.3:
            self.after(self.random.uniform(0, 15), self._kill_leader)

    def _killed(self, policy: str, what: str) -> None:
        super()._killed(policy, what)
        since = self.now() - _CHOSEN_WITHIN
        counts = [count for at, count in self._ready if at <= since][-1:]
        counts += [count for at, count in self._ready if at > since]
        if what == "store/db" and 1 not in counts:
            self.fail(f"db lost a pod while its witness had {counts} Ready pods")

    def _see_ledger(self) -> None:
        """Hold each new result of the witness against what happened."""
        super()._see_ledger()
        stored = self.cluster.get(*LEDGER)
        if not (self._blows or self._own_losses) or not stored:
            return
        ledger = decode(stored["data"]["ledger.json"])
        if ledger.halt:
            self.fail(f"chaosd has halted by itself: {ledger.halt}")
        if (loss := ledger.unblamed_losses.get(DB)) and loss.at not in self._unblamed:
            self._unblamed.add(loss.at)
            self._see_spared("losses without a kill")
        for intent in ledger.all_intents():
            told = self._told.get(intent.id)
            if intent.witnesses and intent != told:
                self._told[intent.id] = intent
                self._check_result(intent, _shown(intent), _shown(told))

    def _see_spared(self, what: str) -> None:
        self.counts[what] += 1
        real = sum(bool(blow.lost) for blow in self._blows) + len(self._own_losses)
        if len(self._unblamed) > real:
            self.fail(f"db was spared {len(self._unblamed)} times for {real} losses")
        self._unforgiven.append((self.now(), True))
        self.after(self.random.uniform(600, 4000), self._forgive)

    def _can_know(self, intent: Intent, blow: Blow) -> bool:
        """A late loss must be known at the deadline, if the witness had no trouble until then."""
        if not blow.delay:
            return True
        troubles = [trouble for at, trouble in self._troubles if at <= blow.at][-1:]
        troubles += [trouble for at, trouble in self._troubles if at > blow.at]
        is_counted = blow.at + timedelta(seconds=blow.outage + 1 + blow.delay) <= intent.recover_by
        is_over = not revisable_workloads(intent, self.now())
        return is_over and is_counted and set(troubles) <= {"", "unsafe"}

    def _check_result(self, intent: Intent, shown: Witnessed, before: Witnessed) -> None:
        if shown != before:
            self.tell(f"chaosd says {shown}")
        began = intent.reserved_at - timedelta(seconds=1)
        blows = [blow for blow in self._blows if began <= blow.at <= intent.recover_by]
        lost = sum(blow.lost for blow in blows)
        outage = sum(blow.outage for blow in blows)
        if (shown.lost or 0) > lost or shown.outage > outage + 0.01:
            self.fail(f"the kill is blamed for more than {blows}")
        if (shown.lost or 0) < (before.lost or 0) or shown.outage < before.outage:
            self.fail(f"chaosd has taken back {before}")
        if shown.lost and not before.lost:
            self._see_spared("late losses" if before.is_final else "losses")
        if shown.fault and not before.fault:
            self.counts[f"witnesses {shown.fault}"] += 1
        assessment = assess_intent(intent).workloads.get(DB)
        outcome = assessment.outcome if assessment else None
        self.counts[f"results {outcome}"] += 1
        has_restarted = shown != before and any(
            at > blow.at for at in self._restarts for blow in blows
        )
        has_lost = any(blow.lost and self._can_know(intent, blow) for blow in blows)
        if outcome is Outcome.SURVIVED and (has_lost or outage > TOLERANCE or has_restarted):
            self.fail(f"db has survived, but not really: {blows}, restarted: {has_restarted}")

    # --- people, and the witness

    @property
    def acts(self) -> list[Callable[[], object]]:
        """What people do."""
        return [self._terminate, self._kill_leader, self._upset, self._lose_by_itself]

    def halt(self) -> None:
        """Nobody halts: that would leave few kills to witness."""

    def jump(self, until: datetime, before: float = 10) -> bool:
        """Some troubles begin early enough before the slot that chaosd must have seen them."""
        now = self.now()
        if any(revisable_workloads(intent, now) for intent in self._told.values()):
            return False  # the witness is read until the deadline
        is_slot_next = super().jump(until, before + SLACK.total_seconds())
        if is_slot_next and self.random.random() < 0.4:
            self._upset()
        return is_slot_next

    def _upset(self) -> None:
        """One trouble at a time, which may last beyond the next slot."""
        if self._troubles[-1][1] or self._is_calm:
            return
        of_pods = ("restarted", "evicted", "missing", "two")
        trouble = self.random.choice((*TROUBLES, *of_pods, "unsafe", "unsafe", "unsafe"))
        self.tell(f"the witness is {trouble}")
        self._set_trouble(trouble, is_on=True)
        seconds = self.random.choice((5, 90, 90, 1500))
        self.after(seconds, partial(self._set_trouble, trouble, is_on=False))

    def _set_trouble(self, trouble: str, *, is_on: bool) -> None:
        self._troubles.append((self.now(), trouble if is_on else ""))
        if trouble in TROUBLES:
            name, during, afterwards = TROUBLES[trouble]
            setattr(self.script, name, during if is_on else afterwards)
        elif trouble in ("missing", "two"):
            with self.cluster.edit("deployments.apps", "store", "db-witness") as item:
                item["spec"]["replicas"] = (2 if trouble == "two" else 0) if is_on else 1
        elif is_on:
            self._restarts.append(self.now())
            self.script.restart()
            for pod in self._witness_pods() if trouble == "evicted" else ():
                self.cluster.remove("pods", "store", pod["metadata"]["name"])

    def _lose_by_itself(self) -> None:
        """Lose writes well between two kills, which neither may be blamed for."""
        minute = self.now().replace(second=0, microsecond=0)
        at = minute + timedelta(minutes=(10 - minute.minute) % 20 or 20)
        self._own_losses.append(at)
        self.script.lose(5, after=(at - self.now()).total_seconds())

    def _kill_leader(self) -> None:
        for daemon in list(self.daemons.values()):
            if daemon.context.leading and not daemon.busy:
                self.counts["leaders killed"] += 1
                self.end(daemon)

    def _forgive(self) -> None:
        self.tell("ann forgives db")
        self._unforgiven.append((self.now(), False))
        try:
            LedgerStore(self._command().ledger).change(partial(forgive_loss, workload=DB))
        except CallFailed, Died:
            self.after(5, self._forgive)

    def calm_down(self) -> None:
        """No new troubles begin. Count how often the earlier ones spared db."""
        self._is_calm = True
        reasons = [str(attempt[2]) for daemon in self.ever for attempt in daemon.tape.attempts]
        for code in (Code.WITNESS_UNSAFE, Code.DATA_LOST):
            self.counts += Counter(f"spared for {code}" for text in reasons if code in text)


def _shown(intent: Intent | None) -> Witnessed:
    return intent.shown.witnesses.get(DB, Witnessed()) if intent else Witnessed()
