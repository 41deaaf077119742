"""A year of measured evictions for a simulated cluster: in its history, and in its ledger."""

import random
from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from itertools import groupby
from pathlib import Path

from msgspec import convert, json
from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.clock import ServerClock
from chaosd.api_client.documents import LedgerDocument, history_documents
from chaosd.api_client.transport import ApiServer
from chaosd.history.gaps import contents_of
from chaosd.history.records import (
    PIECES,
    Kill,
    Piece,
    Sums,
    add_to_totals,
    encode_sums,
    period_of,
    with_days,
)
from chaosd.history.revision import FULL_WORKLOAD_TYPES, revision_of
from chaosd.k8s.workloads import Workload
from chaosd.ledger import store
from chaosd.ledger.ledger import Intent, Leader, Ledger, Victim
from chaosd.ledger.shown import Shown
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.scenarios import OPT_IN
from tests.history.kills import hash_of, over
from tests.outputs.stories import INTENTS
from tests.support.intents import WEB

POLICY = "team-00"
_YEAR = timedelta(days=365)
_WEEK = timedelta(weeks=1)
_SHORTEST_GAP = timedelta(days=1) / 100
_SHOWN = [json.encode(INTENTS[name].shown).decode() for name in (*["good"] * 9, "dropped")]
"""What the kills of ten workloads show. One of them drops connections."""


def add_past(cluster: Cluster, kubeconfig: Path, home: str, seed: int) -> str:
    """Store a weekly kill of each workload that opted in, but at most 100 kills a day.

    ``home`` is chaosd's namespace. Returns the ID of a kill of a month ago.
    """
    now = cluster.now()
    began = now - _YEAR
    workloads = [
        convert(item, FULL_WORKLOAD_TYPES["Deployment"])
        for item in cluster.all("deployments.apps")
        if OPT_IN in item["metadata"]["labels"]
    ]
    intents = list(_make_intents(workloads, now, seed))
    kills = [kill for intent in intents if (kill := Kill.to_store(intent))]
    api = Api(ApiServer(str(kubeconfig), environ={}), ServerClock())
    _write_history(api, home, kills, began, now)
    newest = {it.id: it for it in intents if it.reserved_at > now - timedelta(days=1)}
    ledger = Ledger(leader=Leader("earlier", 1, began), outcomes=newest, began=began)
    LedgerDocument(api, home).create(store.encode(ledger), {})
    return next(kill.id for kill in kills if kill.at > now - timedelta(days=30))


def _make_intents(workloads: Sequence[Workload], now: datetime, seed: int) -> Iterator[Intent]:
    """The oldest come first, and the newest is of the first workload."""
    first, *others = workloads
    turns = [first, *random.Random(seed).sample(others, len(others))]
    gap = max(_WEEK / len(turns), _SHORTEST_GAP)
    for number in reversed(range(_YEAR // gap - 10)):
        turn = number % len(turns)
        workload = turns[turn]
        unique = hash_of(f"{seed}/{number}")
        kill = over(now - timedelta(hours=2) - number * gap, str(workload.key))
        victim = Victim(workload.namespace, f"{workload.name}-{unique[:15]}", unique[:36], "1")
        shown = _SHOWN[turn % len(_SHOWN)].replace(str(WEB), str(workload.key))
        yield replace(
            kill,
            id=unique[:20],
            policy=POLICY,
            victim=victim,
            steps=(replace(kill.steps[0], victim=victim),),
            shown=json.decode(shown, type=Shown),
            revision=revision_of(workload),
        )


def _write_history(
    api: Api, home: str, kills: Sequence[Kill], began: datetime, now: datetime
) -> None:
    *documents, sums_document = history_documents(api, home)
    sums = Sums(began, days_since=began)
    for period, group in groupby(kills, lambda kill: period_of(kill.ended or now)):
        index, of_period = period % PIECES, list(group)
        if period <= period_of(now) - PIECES:
            sums = replace(
                with_days(sums, of_period, now, "UTC"),
                periods={**sums.periods, index: period},
                workloads=add_to_totals(of_period, sums.workloads),
            )
            continue
        piece = Piece(period).plus(of_period)
        documents[index].create(piece.encode(), {})
        sums = replace(
            sums,
            begun={**sums.begun, index: period},
            contents={**sums.contents, index: contents_of(piece, now)},
        )
    sums_document.create(encode_sums(sums), {})
