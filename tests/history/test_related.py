"""A question about one workload reads few kills, and gets the answer that all of them give."""

import pytest
from msgspec.structs import replace

from chaosd.api_client.documents import history_documents
from chaosd.config.model import Action
from chaosd.evidence.fleet.report import Running, judge_workloads
from chaosd.history.answer import Place, read_known
from chaosd.history.records import Kill, Piece
from chaosd.history.related import read_related
from chaosd.history.store import HistoryStore
from chaosd.ledger.callers import Caller, Conduct, RealCallers
from chaosd.ledger.ledger import UNKNOWN, Ledger
from chaosd.ledger.shown import Bystanders, Hurt, Shown
from tests.history.kills import START, a_kill
from tests.support.scenes.cluster_side import NAMESPACE, connection
from tests.support.scenes.scene import Scene

WEB = "shop/Deployment/web"
API = "shop/Deployment/api"
OTHER = "shop/Deployment/web-admin"
NOW = START.replace(hour=23)
CALM = Shown(bystanders=Bystanders(watched=5, seconds=44))
FALL = Shown(bystanders=Bystanders(watched=5, seconds=44, hurt=(Hurt(WEB, 1, calm=86_400),)))


def called_by(workload: str) -> Shown:
    return Shown(callers=RealCallers((Caller(Conduct.LET_GO, workload),)))


def make_kills(*rows: tuple[str, Shown]) -> list[Kill]:
    return [
        replace(
            a_kill(number),
            workload=workload,
            shown=shown,
            action=Action.FREEZE if shown.callers else Action.EVICT,
        )
        for number, (workload, shown) in enumerate(rows)
    ]


def store_of(kills: list[Kill], *more_lines: str) -> HistoryStore:
    scene = Scene()
    connected = connection(scene.sandbox, scene.clock)
    piece = Piece(0, more_lines).plus(kills)
    history_documents(connected.api, NAMESPACE)[0].create(piece.encode(), {})
    return connected.history


@pytest.mark.parametrize(
    "related",
    [
        pytest.param([(WEB, CALM)], id="its own"),
        pytest.param([(API, FALL), (API, FALL)], id="its falls"),
        pytest.param([(API, FALL), (API, FALL), *[(API, CALM)] * 5], id="the victim's calm kills"),
        pytest.param([("Node/a", FALL), ("Node/b", CALM)], id="all nodes"),
        pytest.param(
            [(API, called_by(WEB)), ("shop/Deployment/db", called_by(API))], id="all callers"
        ),
    ],
)
def test_the_related_kills_give_the_same_report(related: list[tuple[str, Shown]]) -> None:
    kills = make_kills((OTHER, CALM), *related)
    known = read_related(store_of(kills), Ledger(), NOW, "UTC", "web")
    read = list(known.all())
    assert [kill.id for kill in read] == [kill.id for kill in kills[1:]]
    running = Running({WEB: UNKNOWN}, place=Place.parse(WEB))
    assert judge_workloads(running, read, NOW) == judge_workloads(running, kills, NOW)


def test_an_unreadable_kill_is_a_gap_whomever_it_names() -> None:
    store = store_of(make_kills((WEB, CALM)), '{"id": "cut off')
    known = read_related(store, Ledger(), NOW, "UTC", "web")
    whole = read_known(store, Ledger(), NOW, "UTC")
    assert list(known.all()) == list(whole.all())
    assert known.gaps == whole.gaps != []
