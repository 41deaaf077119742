"""What a user does in the demo. Each step waits for its result, and time passes only meanwhile."""

from collections.abc import Callable
from datetime import timedelta
from itertools import count
from threading import Event

import yaml

from chaosd.api_client.api import STRATEGIC
from chaosd.api_client.resources import DEPLOYMENTS
from chaosd.cli.output import Failed
from chaosd.cli.requests import Answer, post, read_answer
from chaosd.cli.sandbox import NAMESPACE, Stage
from chaosd.cli.session import Session
from chaosd.cli.verdict import AttemptState, judge_answer
from chaosd.k8s.meta import Object, WorkloadKey
from chaosd.ledger.ledger import Request
from chaosd.ledger.rules import REQUEST_LIFETIME
from chaosd.sandbox.objects import is_ready
from chaosd.sandbox.paced_clock import PacedClock
from chaosd.schedule.windows import opening

_TICK_SECONDS = 0.25
"""How far the clock may run for each answer of the API server. A check allows gaps of a second."""
_TICKS_PER_CHECK = 5
_MAX_WAIT = timedelta(minutes=10)
"""For one step, in the cluster's time."""


class Steps:
    """Each step raises Failed if its result doesn't come, and KeyboardInterrupt once ``ended``."""

    def __init__(self, stage: Stage, clock: PacedClock, ended: Event) -> None:
        self._stage = stage
        self._clock = clock
        self._ended = ended
        self._session = Session(stage.file, str(stage.kubeconfig), namespace=NAMESPACE)
        self._policy = self._session.configuration.policies[0]
        self._numbers = count(1)

    def wait(self, what: str, is_done: Callable[[], bool]) -> None:
        """Let time pass until ``is_done``. Outside of a wait, the clock stands still."""
        deadline = self._clock.now() + _MAX_WAIT
        while not is_done():
            if self._clock.now() > deadline:
                raise Failed(f"the demo timed out while waiting for {what}")
            for _ in range(_TICKS_PER_CHECK):
                self._tick()

    def wait_for_daemon(self) -> None:
        """Wait until the daemon takes requests."""
        stage = self._stage
        self.wait("the daemon", lambda: stage.context.leading and not stage.process.unready())

    def wait_for_window(self) -> None:
        """Wait until the policy may kill."""
        self.wait("the window", lambda: opening(self._policy.windows, self._clock.now()).open)

    def attempt(self, workload: WorkloadKey) -> tuple[Answer, AttemptState]:
        """Ask for a kill and wait for its result, as ``chaosd attempt --verdict`` does."""
        now = self._clock.now()
        name = f"demo{next(self._numbers)}"
        expires = now + REQUEST_LIFETIME
        request = Request(name, self._policy.name, "demo", now, expires, str(workload))
        post(self._session, request)
        self.wait(f"the result of {workload}", lambda: not self._read(request)[1].waiting)
        return self._read(request)

    def roll_out(self, deployment: WorkloadKey, patch: str) -> None:
        """Patch a Deployment as ``kubectl patch`` does, and wait until its old pods are gone."""
        namespace, name = deployment.namespace, deployment.name
        old = self._list_pods(deployment)
        api = self._session.connection.api
        api.patch(DEPLOYMENTS, namespace, name, yaml.safe_load(patch), Object, kind=STRATEGIC)

        def is_done() -> bool:
            pods = self._list_pods(deployment)
            return pods.keys().isdisjoint(old) and sum(pods.values()) == len(old)

        self.wait(f"the rollout of {deployment}", is_done)

    def wait_for_routing(self, lag: float) -> None:
        """Wait until kube-proxy, which is ``lag`` seconds behind, knows the present pods."""
        due = self._clock.now() + timedelta(seconds=lag)
        self.wait("kube-proxy", lambda: self._clock.now() > due)

    def _list_pods(self, workload: WorkloadKey) -> dict[str, bool]:
        """Whether each of its pods is Ready, by name."""
        return {
            pod["metadata"]["name"]: is_ready(pod)
            for pod in self._stage.cluster.all("pods", workload.namespace)
            if pod["metadata"]["labels"].get("app") == workload.name
        }

    def _read(self, request: Request) -> tuple[Answer, AttemptState]:
        answer = read_answer(self._session, request)
        return answer, judge_answer(answer, self._clock.now(), has_service_check=True)

    def _tick(self) -> None:
        # Whatever slows the daemon's requests slows this one too, and so the clock.
        self._session.connection.lease.read()
        self._clock.allow(_TICK_SECONDS)
        if self._ended.wait(_TICK_SECONDS / self._clock.pace / 3):
            raise KeyboardInterrupt
