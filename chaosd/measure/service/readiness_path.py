"""A stopping pod may answer 503 on its readiness path, and still serve all its callers. Pure.

So until the evicted pod has ended, each such 503 counts by who sent it:

- The application's is excused, with the blind spot "error responses". It is the sender if the pod
  has no proxy, if Envoy marked the answer as passed on, or if its own port answers 503 too.
- A proxy's is a failure. It has a known error page or lacks Envoy's mark, or the application's own
  port refuses or serves the request.
- Any other is no failure, but prevents a pass beyond the limit. That also holds if other pods fail
  too, and for the application's 503 at a front door.

Only the paths of ``httpGet`` probes are known.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Sequence
from http import HTTPStatus

from msgspec import Struct
from msgspec.structs import replace

from chaosd.measure.service.application import is_annotated
from chaosd.measure.service.containers import ServingPod, bare_path
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.shutdown.stop_and_start import Sample

_SAME_MOMENT = 0.5  # seconds between two answers that show the same state of an application


def is_readiness_path(
    path: str, pod: ServingPod, serving: Serving, *, is_url: bool = False
) -> bool:
    """Whether a request may reach the handler of a readiness probe.

    With ``is_url``, an ingress may remove a prefix on the way.
    """
    asked = bare_path(path)
    return any(
        asked == probed or (is_url and asked.endswith(probed))
        for probed in map(bare_path, _readiness_paths(pod, serving))
    )


def _readiness_paths(pod: ServingPod, serving: Serving) -> Iterator[str]:
    """The server may pass a request on to another container, but not to its own other port."""
    for container in pod.own_containers:
        for port, request in replace(container, liveness_probe=None).http_probes().items():
            if port == serving.port or container.name != serving.container:
                yield request.path


def may_say_unready(tried: Sample) -> bool:
    """Whether this answer from a readiness path may be a stopping pod's own."""
    return tried.status == HTTPStatus.SERVICE_UNAVAILABLE and not tried.is_from_proxy


def excuse_unready(
    tries: Iterable[Sample],
    stops: Sequence[tuple[float, float]],
    may_be_own: Callable[[Sample], bool],
) -> list[Sample]:
    """Clear the error of such answers from the start to the end of each stop. Statuses stay."""
    return [
        replace(tried, error="")
        if may_be_own(tried) and any(start <= tried.at < end for start, end in stops)
        else tried
        for tried in tries
    ]


class Senders(Struct, frozen=True):
    """What shows who sent a 503.

    ``is_direct``: the pod has no proxy. ``trusts_mark``: whatever Envoy passes on is the
    application's. ``own_answers`` came from the application's own port, in order.
    """

    is_direct: bool = False
    trusts_mark: bool = True
    own_answers: Sequence[Sample] = ()

    @classmethod
    def of(cls, pod: ServingPod, serving: Serving, own_answers: Sequence[Sample] = ()) -> Senders:
        """Any of several containers may be a proxy, unless the owner has named the application."""
        # People also name their web server, to get its logs from kubectl.
        is_named = is_annotated(pod, serving.container) and serving.shape.alternative is None
        is_alone = len(pod.own_containers) == 1  # native sidecars stop only after it has exited
        has_front = serving.shape.front is not None
        has_mesh = bool(serving.mesh_proxy or serving.why_blind)
        is_direct = not (has_front or has_mesh) and (is_named or is_alone)
        return cls(is_direct, not (has_front and has_mesh), own_answers)

    def attribute(
        self, tries: Iterable[Sample], stops: Sequence[tuple[float, float]]
    ) -> list[Sample]:
        """Excuse the application's 503s from the start to the end of each stop, and fail a proxy's.

        One from an unknown sender accuses nobody, but keeps its status, and so prevents a pass.
        """
        return [
            self._attribute(tried, stops) if may_say_unready(tried) else tried for tried in tries
        ]

    def _attribute(self, tried: Sample, stops: Sequence[tuple[float, float]]) -> Sample:
        own = self._find_own_answer(tried.at)
        if own and (own.is_refused or own.is_served):
            return replace(tried, error=tried.describe(), is_from_proxy=True)
        if not any(start <= tried.at < end for start, end in stops):
            return tried
        is_passed_on = (tried.has_mark and self.trusts_mark) or bool(own and may_say_unready(own))
        return replace(tried, error="", is_excused=self.is_direct or is_passed_on)

    def _find_own_answer(self, at: float) -> Sample | None:
        after = bisect_left(self.own_answers, at, key=lambda answer: answer.at)
        around = self.own_answers[max(0, after - 1) : after + 1]
        near = (answer for answer in around if abs(answer.at - at) <= _SAME_MOMENT)
        return min(near, key=lambda answer: abs(answer.at - at), default=None)
