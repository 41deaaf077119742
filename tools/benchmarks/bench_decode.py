"""Reading pages of pods: chaosd's projections against the official client's models, same bytes."""

# ruff: noqa: ARG002 - the Transport protocol fixes the parameters
import json
from collections.abc import Iterator, Mapping
from functools import partial

lazy from kubernetes.client.api_client import ApiClient

from chaosd.api_client.api import Api, Query
from chaosd.api_client.clock import ServerClock
from chaosd.api_client.cluster import ClusterClient
from chaosd.http import Reply
from tests.support.scripted import NO_RETRIES
from tools.benchmarks.big_pods import page
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab
from tools.benchmarks.timing import fastest

FACTS = "chaosd, facts of pods"
GOAL = 1 / 20
"""Goal: share of the CPU time that the official client takes for its models."""


def measure(lab: Lab) -> Iterator[Figure]:
    """Each way to read the same pages, in CPU seconds for all of them."""
    scale = lab.scale
    pages = [page(number * scale.pods, scale.pods) for number in range(scale.pages)]
    size = sum(map(len, pages))
    yield Figure(f"{scale.pages} pages of {scale.pods} pods", size / 1e6, "MB")
    yield Figure("  each pod", size / 1e3 / scale.pods / scale.pages, "KB")
    sample = pages[: scale.modelled_pages]
    official_models(sample[:1])
    against = "the official client"
    readers = {
        against: partial(official_models, sample),
        "json.loads alone": partial(only_json, pages),
        FACTS: partial(read_pods, pages),
        "chaosd, metadata alone": partial(read_pods, pages, metadata=True),
    }
    timings = fastest(readers, scale.repeat)
    baseline = timings.pop(against) * len(pages) / len(sample)
    yield Figure(f"the official client's models (from {len(sample)} pages)", baseline, "CPU s")
    for name, seconds in timings.items():
        goal = GOAL if name == FACTS else None
        yield Figure(
            name, seconds, "CPU s", baseline, against, ratio_at_most=goal, is_paired=bool(goal)
        )


class CannedTransport:
    """A transport that serves fixed pages, with continue tokens."""

    def __init__(self, pages: list[bytes]) -> None:
        self._pages = pages

    def send(
        self,
        method: str,
        path: str,
        query: Query,
        headers: Mapping[str, str],
        body: bytes | None,
        timeout: float,
    ) -> Reply:
        """The page that the continue token names."""
        number = int(dict(query).get("continue", "0"))
        content = self._pages[number]
        if number + 1 < len(self._pages):
            content = content.replace(
                b'{"resourceVersion"', b'{"continue":"%d","resourceVersion"' % (number + 1), 1
            )
        return Reply(200, {}, content)


def read_pods(pages: list[bytes], *, metadata: bool = False) -> int:
    """Read all pods page by page, as a survey does, and return their number."""
    reads = ClusterClient(Api(CannedTransport(pages), ServerClock(), retry=NO_RETRIES))
    batches = reads.pod_metadata(None, "") if metadata else reads.pods("", "")
    return sum(len(batch) for batch in batches)


def official_models(pages: list[bytes]) -> int:
    """Decode all pods as the official client does when it is asked for its models."""
    client = ApiClient()
    lists = (
        client.deserialize(content.decode(), "V1PodList", "application/json") for content in pages
    )
    return sum(len(pod_list.items) for pod_list in lists)


def only_json(pages: list[bytes]) -> int:
    """Decode all pods into dicts by the standard library."""
    return sum(len(json.loads(content)["items"]) for content in pages)
