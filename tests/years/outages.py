"""A year in which pods fail by themselves at any moment, and annotations vanish.

chaosd begins no kill that would leave nothing serving, and ends a fault when that comes about. No
workload has a budget, so nothing else would stop it.
"""

from dataclasses import replace
from datetime import timedelta
from functools import partial

from chaosd.ledger.store import decode
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.freeze_helpers import order_of
from chaosd.sandbox.pods import Timings
from chaosd.sandbox.scenarios import witness
from tests.support import scenarios
from tests.support.consent import consent
from tests.support.failing import fail_pod, stayed_broken
from tests.support.scenes.cuts import allow_cuts
from tests.years.checks import Schedule
from tests.years.victims import HELPERS
from tests.years.world import going, serves
from tests.years.year import FILE, LEDGER, START, Year

WITNESS = "chaosd.io/witness"
POLICIES = (
    ("evict", "evict", "action: evict"),
    ("crash", "crash", "action: crash"),
    ("freeze", "freeze", "action: freeze, hold: 30s"),
    ("cut", "cut", "action: cut, hold: 30s"),
    ("after-cut", "cut", "action: evict"),
    ("single", "single", "action: freeze, hold: 10s"),
    ("store-crash", "store", "action: crash"),
    ("store-evict", "store", "action: evict, gracePeriodSeconds: 1"),
)
"""Each has a name, a namespace and its keys. They run once an hour, in this order."""
NAMESPACES = tuple(dict.fromkeys(space for _, space, _ in POLICIES))
MOMENTS = ("reserved", "pending", "held", "never")
"""When the other pod fails. Pods also fail at random."""
PLACES = ("workload", "template", "misspelt", "gone")
TWO_CHECKS = timedelta(seconds=4.1)
ONE_CHECK = timedelta(seconds=3.1)
"""Of a pending helper. An idle observer needs this long to notice a new one."""
UNDISTURBED = timedelta(minutes=3)
"""After a fault or a death, chaosd may be away for this long."""


def _write_policy(number, name, space, keys):
    select = f"namespaces: [{space}], minAge: 0s, minReplicas: {1 if space == 'single' else 2}"
    text = (
        f'  - {{name: {name}, target: pod, {keys}, schedule: {{cron: "{number * 7} 9-16 * * *"}},'
        f" deadline: 3m, cooldown: 0s, spareFailed: false, select: {{{select}}}}}\n"
    )
    return text.replace("{", "{{").replace("}", "}}")


class YearOfOutages(Year):
    """Workloads have two pods. The store replicates asynchronously, and allows no loss."""

    template = FILE.partition("etcd:")[0].replace("placeboEvery: 1", "placeboEvery: 0")
    template += "policies:\n" + "".join(_write_policy(n, *row) for n, row in enumerate(POLICIES))

    def __init__(self, seed, folder):
        self._alone_since = {}  # by pod: since when no other pod of its workload serves
        self._alone_when_reserved = set()
        self._known_intents = set()
        self._broken = set()
        self._orders = {}  # by helper pod: its victim, and the request that made it
        self._disturbed_at = START
        self._decks = {}
        self._moment = "never"
        self._just_reserved = None
        super().__init__(seed, folder)
        self.controllers.close()
        self.controllers = Controllers(self.cluster, Timings(start=(10, 16)))
        for name in [*self.daemons][1:]:  # other years test standbys, which cost time
            del self.daemons[name]
        schedule = Schedule("", gap=timedelta(seconds=1), bypasses=True)
        self._schedules = dict.fromkeys(NAMESPACES, schedule)

    def fill(self):
        cluster = self.cluster
        for name in ("default", "kube-system", "chaosd", HELPERS, *NAMESPACES):
            scenarios.namespace(cluster, name)
        scenarios.node(cluster, "node-0")
        for space in NAMESPACES:
            self._opted[f"{space}/web"] = [(START, "true")]
            make = scenarios.stateful_set if space == "store" else scenarios.deployment
            make(cluster, space, "web", 1 if space == "single" else 2, opt_in=True, start_seconds=2)
            if space != "store":
                consent(cluster, f"{space}/Deployment/web")
        allow_cuts(cluster, "dns", "cut")
        witness(cluster, "statefulsets.apps", "store", "web").synchronous = False
        scenarios.settle(cluster)

    def write(self, rules):
        """Other years test the limits."""
        super().write(replace(rules, per_hour=100, per_day=1000))

    def _deal(self, deck, cards):
        """Draw in a random order, but each once in a round, so that a few hours meet them all."""
        if not self._decks.get(deck):
            self._decks[deck] = self.random.sample(cards, len(cards))
        return self._decks[deck].pop()

    def _is_stormy(self):
        """Mornings are left in peace, since only then can chaosd be held to its times."""
        return self.now().hour >= 13

    # --- what the cluster sees

    def see(self, change):
        super().see(change)
        if (change.resource, *change.key) == LEDGER:
            self._see_reservations(decode(change.new["data"]["ledger.json"]).intents)
        if change.resource != "pods":
            return
        space, name = change.key
        if space != HELPERS:
            self._count_serving(space)
        elif self.sending and not change.old and "-thaw-" not in name:
            self._see_order(name, change.new)
        elif name in self._orders and change.new and self._has_acted(change.new):
            self._see_effect(name)

    def _count_serving(self, space):
        pods = {(space, pod["metadata"]["name"]): pod for pod in self.cluster.all("pods", space)}
        serving = {key for key, pod in pods.items() if serves(pod)} - self._broken
        for key in pods:
            if serving - {key} or space == "single":
                self._alone_since.pop(key, None)
                self._alone_when_reserved.discard(key)
            else:
                self._alone_since.setdefault(key, self.now())

    def _see_reservations(self, intents):
        for key in sorted(intents.keys() - self._known_intents):
            self._known_intents.add(key)
            self._just_reserved = intent = intents[key]
            is_left_alone = intent.policy == "after-cut" and not self._is_stormy()
            self._moment = "never" if is_left_alone else self._deal(intent.policy, MOMENTS)

    def _before_last_check(self, intent):
        """No request has followed the reservation yet, so the last check must see this."""
        victim = intent.victim.namespace, intent.victim.name
        if self._moment == "reserved":
            self._fail_beside(victim, "reserved")
        if victim in self._alone_since:
            self._alone_when_reserved.add(victim)
            self.counts[f"last pods reserved: {intent.action}"] += 1

    def _see_request(self, victim):
        if victim[0] == "store":
            self.fail(f"{victim} is killed abruptly, and its owner allows no loss")
        if victim in self._alone_when_reserved:
            self.fail(f"{victim} is killed, and no other pod has served since its reservation")

    def _see_removal(self, name, old):
        victim = old["metadata"]["namespace"], name
        if any(freeze.pod == victim for freeze in self.cluster.freezer.log):
            return  # the last resort
        self._see_request(victim)
        self.counts["broken pods evicted"] += victim in self._broken
        super()._see_removal(name, old)

    def _see_order(self, name, helper):
        container = order_of(helper).container
        (pod,) = (pod for pod in self.cluster.all("pods") if container in str(pod.get("status")))
        victim = pod["metadata"]["namespace"], pod["metadata"]["name"]
        self._see_request(victim)
        self._orders[name] = victim, self.sending
        if self._moment == "pending":
            self.after(self.random.uniform(0, 1), partial(self._fail_beside, victim, "pending"))

    def _has_acted(self, helper):
        uid = helper["metadata"]["uid"]
        is_frozen = any(freeze.helper == uid for freeze in self.cluster.freezer.log)
        return is_frozen or uid in self.cluster.cuts or "killed the process" in str(helper)

    def _see_effect(self, helper):
        victim, order = self._orders.pop(helper)
        space, name = victim
        if self._is_overdue(victim, ONE_CHECK):
            self.fail(f"the helper for {victim} was not called off, and no other pod served")
        self.counts[f"kills in {space}"] += 1
        self._did("took", f"{space}/{name}", f"{space}/web", space)
        before, self.sending = self.sending, order
        self._killed(space, f"{space}/web")
        self.sending = before
        if space == "crash":
            return
        self.after(1, partial(self._watch_fault, helper, victim))
        if self._moment == "held":
            self.after(self.random.uniform(0, 20), partial(self._fail_beside, victim, "held"))
        elif space == "cut":
            self.after(95, partial(self._leave_broken, helper.rpartition("-")[2], victim))

    def _watch_fault(self, helper, victim):
        """chaosd begins to end a fault by deleting its helper."""
        pod = self.cluster.get("pods", HELPERS, helper)
        if going(pod) or pod["status"]["phase"] != "Running":
            self.counts[f"faults ended for an outage: {victim[0]}"] += victim in self._alone_since
        elif self._is_overdue(victim, TWO_CHECKS):
            self.fail(f"the fault in {victim} goes on, and no other pod serves")
        else:
            self.after(1, partial(self._watch_fault, helper, victim))

    def _is_overdue(self, victim, limit):
        now = self.now()
        is_undisturbed = now - self._disturbed_at > UNDISTURBED
        self.counts["checks of its times"] += is_undisturbed and victim in self._alone_since
        return is_undisturbed and now - self._alone_since.get(victim, now) > limit

    # --- what goes wrong

    def fault(self, call):
        """A pod may also fail between any two requests."""
        if self._just_reserved:
            self._before_last_check(self._just_reserved)
            self._just_reserved = None
        if not self._is_stormy():
            return "", 0
        if self.random.random() < (0.02 if call.thread == "attempts" else 0.002):
            _, space, _ = POLICIES[min(self.now().minute // 7, len(POLICIES) - 1)]
            self._fail_beside((space, None), "anything goes on")
        fault, seconds = super().fault(call)
        if fault:
            self._disturbed_at = self.now()
        return fault, seconds

    def step(self, daemon, thread):
        if not self._is_stormy():
            self._calm()
        super().step(daemon, thread)
        if daemon.context.open_intents() and not daemon.context.leading:
            self._disturbed_at = self.now()

    def end(self, daemon):
        self._disturbed_at = self.now()
        super().end(daemon)

    def _fail_beside(self, victim, moment):
        space, spared = victim
        names = [pod["metadata"]["name"] for pod in self.cluster.all("pods", space) if serves(pod)]
        if others := [name for name in names if name != spared]:
            name = self.random.choice(others)
            self.tell(f"{space}/{name} fails by itself")
            self.counts[f"pods failed while {moment}"] += 1
            fail_pod(self.cluster, space, name)
            self.after(self.random.uniform(10, 60), partial(self._replace, space, name))

    def _replace(self, space, name):
        if self.cluster.get("pods", space, name):
            self.cluster.remove("pods", space, name)

    def _leave_broken(self, intent_id, victim):
        """No sampler runs in virtual time, so this reports in its place."""
        for daemon in [daemon for daemon in self.daemons.values() if daemon.context.leading]:
            daemon.context.showed(intent_id, stayed_broken("cut/Deployment/web"))
        ledger = decode(self.cluster.get(*LEDGER)["data"]["ledger.json"])
        if ledger.find(intent_id).shown.cut_pod:
            self.tell(f"{victim} stays broken")
            self._broken.add(victim)
            self._count_serving("cut")

    def jump(self, until, before=10):
        is_slot_next = super().jump(until, before)
        if is_slot_next and self.now().minute == 41:
            self._rewrite_store()
        return is_slot_next

    def _rewrite_store(self):
        """An operator removes the store's annotation, and its owner writes it somewhere again."""
        place = self._deal("annotation", PLACES)
        self.tell(f"the store's witness annotation: {place}")
        self.counts[f"annotations: {place}"] += 1
        named = {WITNESS[:-1] if place == "misspelt" else WITNESS: "web-witness:http"}
        with self.cluster.edit("statefulsets.apps", "store", "web") as item:
            item["metadata"]["annotations"] = named if place in ("workload", "misspelt") else {}
            on_template = item["spec"]["template"]["metadata"]["annotations"]
            on_template.pop(WITNESS, None)
            on_template.update(named if place == "template" else {})

    @property
    def acts(self):
        return [self._rewrite_store, self._terminate] if self._is_stormy() else [self._calm]

    def halt(self):
        """Nobody halts: that would leave few kills to check."""

    def calm_down(self):
        """Failed pods are replaced anyway."""
