"""Recognize a cluster's platform for ``chaosd check --cluster``, and say what works there."""

from collections.abc import Iterator
from contextlib import suppress

from msgspec import Struct

from chaosd.api_client.api import Api
from chaosd.api_client.resources import NODES, PODS
from chaosd.calls import CallFailed
from chaosd.k8s.meta import SYSTEM_NAMESPACE, Object
from chaosd.k8s.nodes import Node
from chaosd.victims.platforms import (
    PLATFORMS,
    SPECIAL_NODES,
    Feature,
    Platform,
    platform_of,
    platform_of_api_server,
    platform_of_version,
)

_MAX_ORDINARY_NODES = 20


class Recognition(Struct, frozen=True):
    """The rows of ``PLATFORMS`` that apply to a cluster."""

    name: str | None
    """The platform of its ordinary nodes, or else of its API server; None if it is unknown."""
    rows: tuple[Platform, ...]
    problem: str | None
    """Why its nodes could not be read."""


def recognize_platform(api: Api) -> Recognition:
    """Read a few nodes of each kind, and the API server's version and pod if they don't tell."""
    seen: list[Platform | None] = []
    problem = None
    try:
        seen.extend(map(platform_of, _read_some_nodes(api)))
    except CallFailed as error:
        problem = str(error)
    main = next((row for row in seen if row and row not in SPECIAL_NODES.values()), None)
    if main is None:
        with suppress(CallFailed):
            main = platform_of_version(api.version()) or _recognize_api_server(api)
    rows = tuple(row for row in PLATFORMS if row in (main, *seen))
    return Recognition(main.name if main else None, rows, problem)


def _recognize_api_server(api: Api) -> Platform | None:
    pages = api.pages(PODS, SYSTEM_NAMESPACE, Object, labels="component=kube-apiserver", limit=1)
    return next((platform_of_api_server(pod.annotations) for page in pages for pod in page), None)


def _read_some_nodes(api: Api) -> Iterator[Node]:
    ordinary = ",".join(f"{key}!={value}" for key, value in SPECIAL_NODES)
    yield from next(api.pages(NODES, None, Node, labels=ordinary, limit=_MAX_ORDINARY_NODES), ())
    for key, value in SPECIAL_NODES:
        yield from next(api.pages(NODES, None, Node, labels=f"{key}={value}", limit=1), ())


def describe_platform(recognition: Recognition) -> Iterator[str]:
    """The lines that people read."""
    yield f"Platform: {recognition.name or 'not recognized'} (see docs/platforms.md)."
    if recognition.problem:
        yield f"Its nodes can't be read, so they may have further limits: {recognition.problem}"
    for row in recognition.rows:
        yield f"On {row.name}:"
        for feature in Feature:
            yield f"  {feature.text:<15}{'; '.join(map(str, row.entries(feature)))}"
