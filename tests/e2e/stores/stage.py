"""Plays one scene: starts its store, and lets chaosd kill while the client writes."""

import json
import os
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from tests.e2e.cluster import PATIENCE, restarts
from tests.e2e.manifests import SLEEP, Json
from tests.e2e.release import Release
from tests.e2e.stores.manifests import scripts_and_password
from tests.e2e.stores.outcomes import REFUSALS, Outcome
from tests.e2e.stores.place import Place
from tests.e2e.stores.scenes import Expected, Scene, Step
from tests.e2e.stores.stores import Patroni, eventually
from tests.e2e.stores.witnesses import PORT, read_metrics
from tests.e2e.stores.writer import Writer
from tests.support.waiting import until

_WRITE_SECONDS = 8
"""How long client and witness write before a kill, so that there is something to lose."""
_UNSAFE_SECONDS = 75
"""Every witness is unsafe for a minute after a kill. Only a later refusal is due to the lag."""


def policies(chaosd: Release, namespaces: Sequence[str]) -> Iterator[Json]:
    """Patroni labels its leader. In the other stores, the test labels the pod that it wants."""
    select = {"namespaces": list(namespaces), "minAge": "0s"}
    chosen = select | {"labels": "victim=true"}
    leader = {"member": "leader", "leader": {"labels": "role=primary"}}
    for action in ("evict", "crash", "freeze"):
        keys = {"hold": "80s", "deadline": "4m"} if action == "freeze" else {}
        yield chaosd.policy(action, name=f"{action}-leader", select=select, **leader, **keys)
        yield chaosd.policy(action, select=chosen, **keys)


class Stage:
    def __init__(self, chaosd: Release, scene: Scene) -> None:
        self.place = Place(chaosd, scene.name)
        self._chaosd = chaosd
        self._scene = scene
        self._store = scene.store
        self._key = f"{self.place.namespace}/{scene.store.workload}"
        self._replicas: int | None = None
        self._witness = ""
        self._refusal: list[Json] = []

    def set_up(self) -> None:
        place = self.place
        client = place.site.deployment(place.site.container("client", *SLEEP))
        place.apply([*scripts_and_password(), client, *self._store.manifests(place.site)])
        place.wait_for("client")
        self._store.set_up(place)

    def play(self) -> Iterator[Outcome]:
        for step in self._scene.steps:
            self._prepare(step)
            yield self._explain(self._kill(step))

    def logs(self) -> str:
        """The end of each pod's log, for a failure's report."""
        logs = ("kubectl", "-n", self.place.namespace, "logs", "--prefix", "--timestamps")
        return "".join(
            self.place.cluster.run(
                *logs, "--all-containers", "--tail=80", "-l", label, check=False
            ).stdout
            for label in ("app", "app.kubernetes.io/name")
        )

    def _prepare(self, step: Step) -> None:
        place = self.place
        if step.has_consent:
            place.annotate(self._store.workload, {"chaosd.io/allow-data-loss": "true"})
        if step.replicas is None:
            return
        if step.replicas != self._replicas:
            manifests = self._store.witness(place, step.replicas)
            self._replicas, self._witness = step.replicas, manifests[0]["metadata"]["name"]
            place.apply(manifests)
            place.kubectl(
                "rollout", "status", f"deployment/{self._witness}", f"--timeout={PATIENCE}s"
            )
            place.annotate(self._store.workload, {"chaosd.io/witness": f"{self._witness}:{PORT}"})
        if step.before or step.expected is not Expected.UNSAFE:
            eventually(self._is_safe, f"a safe witness in {place.namespace}")

    def _is_safe(self) -> bool:
        metrics = read_metrics(self.place, self._witness)
        return bool(metrics.get("checks_total") and metrics.get("safe", 1))

    def _kill(self, step: Step) -> Outcome:
        writer = Writer(self.place, self._store)
        since = time.time()
        try:
            for arrange in step.before:
                arrange(self._store, self.place)
            time.sleep(_UNSAFE_SECONDS if step.expected is Expected.UNSAFE else _WRITE_SECONDS)
            before = self._processes()
            since, answer = until(lambda: self._attempt(step), lambda: self._refusal, PATIENCE)
        finally:
            met = writer.stop(since)
        was_touched = self._processes() != before
        return Outcome(self._scene.name, step, met, answer, was_touched, os.getloadavg()[1])

    def _attempt(self, step: Step) -> tuple[float, Json] | None:
        """Ask for the kill, and return when and the answer. None if it has to be asked again."""
        self._choose_victim(step)
        since = time.time()
        answer = self._ask("attempt", self._policy(step), "--target", self._key, "--verdict")
        if answer["verdict"]["result"] != "notKilled":
            return since, answer
        codes = {reason["code"] for reason in answer["reasons"]}
        if REFUSALS.get(step.expected) in codes:
            return since, answer
        self._refusal = answer["reasons"]
        print(f"{self._scene.name}: not yet: {self._refusal}")
        time.sleep(10)
        return None

    def _policy(self, step: Step) -> str:
        is_labelled = isinstance(self._store, Patroni) and step.victim == "primary"
        return f"{step.action}-leader" if is_labelled else step.action

    def _choose_victim(self, step: Step) -> None:
        if self._policy(step) == step.action:
            pod = getattr(self._store, step.victim)(self.place)
            self.place.kubectl("label", "pods", "--selector=victim", "victim-")
            self.place.kubectl("label", "pod", pod, "victim=true")
            time.sleep(3)  # choosing may have moved a leader, which isn't the kill's outage

    def _explain(self, outcome: Outcome) -> Outcome:
        """Add what ``history`` and ``explain`` say."""
        if outcome.step.expected is Expected.LOSES_LATE:
            eventually(self._has_loss_events, f"the Events of a loss in {self.place.namespace}")
            outcome = replace(
                outcome, revised=self._ask("history", self._key)["kills"][0]["outcome"]
            )
        if outcome.result != "notKilled":
            kill = self._ask("history", self._key)["kills"][0]
            witnesses = kill.get("shown", {}).get("witnesses", {})
            outcome = replace(outcome, witnessed=witnesses.get(self._key, {}))
        if outcome.result == "notKilled" or outcome.met.lost:
            self._choose_victim(outcome.step)
            policies = self._chaosd.ask("explain", self._key)["policies"]
            (policy,) = (p for p in policies if p["policy"] == self._policy(outcome.step))
            outcome = replace(outcome, explained=tuple(_codes_in(policy)))
        return outcome

    def _has_loss_events(self) -> bool:
        reasons = self.place.kubectl("get", "events", "--output=jsonpath={.items[*].reason}")
        return {"ChaosDataLost", "ChaosNotSurvived"} <= set(reasons.split())

    def _ask(self, *arguments: str) -> Json:
        """Run chaosd as a pipeline does. Only three commands fit into its pod at once."""
        command = (str(Path(sys.executable).with_name("chaosd")), *arguments, "--output=json")
        done = self.place.cluster.run(
            *command, f"--namespace={self._chaosd.namespace}", check=False
        )
        assert done.stdout, done.stderr
        return json.loads(done.stdout)

    def _processes(self) -> set[tuple[str, int]]:
        pods = self.place.pods("app in (db, worker)")
        return {(pod["metadata"]["uid"], restarts(pod)) for pod in pods}


def _codes_in(policy: Json) -> Iterator[str]:
    for workload in policy["workloads"]:
        for subject in (workload, *workload.get("pods", ())):
            yield from (reason["code"] for reason in subject["reasons"])
