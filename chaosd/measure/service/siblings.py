"""Siblings: the other workloads behind a workload's Service, such as its canary.

They get a share of the check's traffic, so each has to accept it. Their failures accuse nobody.
"""

from collections.abc import Collection, Iterable, Sequence

from chaosd.api_client.api import Api
from chaosd.api_client.cluster import ClusterClient
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.owner_keys import CHECK_PATH
from chaosd.k8s.pods import Pod
from chaosd.kill.measurement_plan import Consent, Subject, allows_measuring
from chaosd.measure.service.services import Endpoint
from chaosd.measure.shutdown.stop_and_start import Sample
from chaosd.victims.workloads import read_workload_key

_MAX_SIBLINGS = 5
"""Each is read again about once a second. A Service with more gets no traffic."""
_TRIED_WITHIN = 2.5  # seconds before the first failure, or after the last
_MIN_EXPECTED_FAILURES = 3
"""Of direct tries, were the siblings at fault. Then at least one fails in 19 of 20 checks."""


class Siblings:
    """The siblings that a check began with. All reads can raise CallFailed."""

    def __init__(self, api: Api, subject: Subject) -> None:
        self._reads = ClusterClient(api)
        self._subject = subject
        self._consents: dict[WorkloadKey, Consent] = {}
        self.uids: set[str] = set()
        """Of all the pods that they have had since."""

    def find(self, strangers: Iterable[Endpoint]) -> None:
        """Read the workloads of these endpoints, until one rules out all traffic."""
        own = self._subject.workload
        for endpoint in strangers:
            if endpoint.uid in self.uids:
                continue
            if self.objection or len(self._consents) >= _MAX_SIBLINGS or not endpoint.pod:
                return
            pod = self._reads.pod(own.namespace, endpoint.pod)
            if pod is None or pod.uid != endpoint.uid:
                return
            key = read_workload_key(self._reads, pod)
            if key == own or key in self._consents:
                return
            self._read(key)

    def recheck(self) -> None:
        """Read their pods and their consent again."""
        for key in self._consents:
            self._read(key)

    def _read(self, key: WorkloadKey) -> None:
        consent = self._consents[key] = self._subject.read_sibling(key)
        self.uids.update(pod.uid for pod in consent.pods)

    @property
    def pods(self) -> dict[str, Pod]:
        """Their pods that had not ended at the last read, by UID."""
        pods = (pod for consent in self._consents.values() for pod in consent.pods)
        return {pod.uid: pod for pod in pods if not pod.finished}

    @property
    def examples(self) -> list[Pod]:
        """One pod of each."""
        return [pod for consent in self._consents.values() for pod in consent.pods[:1]]

    def find_suspect(self, port: int, failing: Collection[str]) -> WorkloadKey | None:
        """Return a sibling with a ``failing`` pod, or else one that doesn't declare the port."""
        pods = [
            (key, pod)
            for key, consent in self._consents.items()
            for pod in consent.pods
            if pod.ready
        ]
        failed = (key for key, pod in pods if pod.uid in failing)
        closed = (key for key, pod in pods if not _declares(pod, port))
        return next(failed, None) or next(closed, None)

    @property
    def objection(self) -> str | None:
        """Why the Service may not be called, in words that follow its name."""
        for key, consent in self._consents.items():
            if why := _why_refused(consent, self._subject.path):
                return f"also leads to {key.kind} {key.name}, which {why}"
        return None


def _declares(pod: Pod, number: int) -> bool:
    return any(
        port.container_port == number for each in pod.containers for port in each.ports or ()
    )


def _why_refused(consent: Consent, path: str | None) -> str | None:
    if consent.annotations is None or consent.refusing:
        return "has not opted in"
    if not allows_measuring(consent.annotations):
        return "has turned the check off"
    if path is not None and consent.annotations.get(CHECK_PATH, path) != path:
        return f"has another {CHECK_PATH}"
    return None


class SiblingHealth:
    """Decides whether failed tries of a shared Service can have been a sibling's. Pure."""

    def __init__(self) -> None:
        self._serving: set[str] | None = None
        self._has_changed = False

    def record(self, endpoints: Collection[Endpoint]) -> None:
        """Record one read of the siblings' endpoints."""
        serving = {endpoint.uid for endpoint in endpoints if endpoint.gets_requests}
        is_stopping = any(endpoint.is_terminating for endpoint in endpoints)
        self._has_changed |= is_stopping or self._serving not in (None, serving)
        self._serving = serving

    def why_suspect(
        self, tries: Sequence[Sample], direct: Sequence[tuple[str, Sample]]
    ) -> str | None:
        """``tries`` went to the Service, and the ``direct`` ones to siblings' pods, by UID."""
        failures = [tried.at for tried in tries if tried.error]
        if not failures:
            return None
        if any(tried.error for _, tried in direct):
            return "another workload behind its Service failed too"
        if self._has_changed:
            return "calls failed, and another workload behind its Service gained or lost a pod"
        first, last = failures[0] - _TRIED_WITHIN, failures[-1] + _TRIED_WITHIN
        healthy = {uid for uid, tried in direct if first <= tried.at <= last}
        meanwhile = sum(failures[0] <= tried.at <= failures[-1] for tried in tries)
        expected = len(direct) * len(failures) / meanwhile
        if self._serving and (expected < _MIN_EXPECTED_FAILURES or not healthy >= self._serving):
            return "calls failed, and chaosd can't rule out another workload behind its Service"
        return None
