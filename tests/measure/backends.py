"""The eviction of the backend ``stock``, which ``cart`` calls, and a gateway's counts of it."""

from collections.abc import Iterator, Mapping, Sequence
from datetime import timedelta
from typing import Any

from msgspec.structs import replace

from chaosd.config.model import Prometheus as Server
from chaosd.evidence.cascades import Cascades
from chaosd.history.answer import newest_kills
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Bystanders, Hurt, Method, Served, ServiceCheck, Shown
from chaosd.ledger.traffic import Counted, OtherServices
from tests.measure.traffic_shop import Shop
from tests.support.scenes.scene import only
from tests.support.traffic import KILLED

HOUR, DAY = 3600, 86_400
FIRST, EARLIER = -4 * HOUR - 1900, -2 * HOUR - 900
"""When the victim's last two kills were."""
STOCK, CART, MAIL = (f"shop/Deployment/{name}" for name in ("stock", "cart", "mail"))
CALM = {f"shop-calm{number}": () for number in range(5)}
HEALTH = ServiceCheck(Served.YES, "stock", Method.PROBE_PATH, tries=200)
PAGE = replace(HEALTH, method=Method.PATH, path="/items", path_hash="items")

type Stories = Mapping[str, tuple[float, Mapping[str, Sequence[tuple[int, int]]]]]
"""The requests a second, and from when and for how many seconds each Service fails them all."""


def write_scrapes(stories: Stories) -> Iterator[str]:
    """Yield a day of each story, as if those were clusters."""
    times = [*range(-DAY - 600, -2400, 60), *range(-2400, 300, 15)]
    for story, (rate, services) in stories.items():
        yield from (f'up{{story="{story}"}} 1 {KILLED + at}' for at in times)
        for name, spans in (CALM | services).items():
            labels = f'story="{story}",service="{name}-80@kubernetes"'
            for at in times if spans else times[-260:]:
                errors = int(sum(rate * min(length, max(0, at - start)) for start, length in spans))
                for code, total in ((200, int(rate * (at - times[0])) - errors), (502, errors)):
                    if total:
                        series = f'traefik_service_requests_total{{code="{code}",{labels}}}'
                        yield f"{series} {total} {KILLED + at}"


class Eviction:
    """An eviction in which chaosd's own requests were answered, and whose counts are due."""

    def __init__(
        self, url: str, story: str, check: ServiceCheck = PAGE, victim: str = "stock"
    ) -> None:
        server = Server(url=url, alerts="none", cluster_labels=f'story="{story}"')
        self.shop = Shop(server, victim, ["cart", *(name[5:] for name in CALM)])
        self.context = self.shop.process.context
        first = only(self.shop.scene)
        self._id = first.id
        self.context.showed(first.id, Shown(checks={first.workload: check}))
        self.shop.hit(victim)

    @property
    def intent(self) -> Intent:
        intent = self.context.store.newest().ledger.find(self._id)
        assert intent is not None
        return intent

    def count(self) -> Intent:
        self.shop.count_all()
        return self.intent

    def add(
        self, seconds: float, shown: Shown, workload: str | None = None, **changes: Any
    ) -> None:
        """Record another kill, so many ``seconds`` after this one."""
        intent = self.intent
        at = intent.reserved_at + timedelta(seconds=seconds)
        times: dict[str, Any] = dict.fromkeys(
            ("reserved_at", "settled_at", "verdict_at", "recovered_at", "closed_at"), at
        )
        other = replace(intent, id=f"{seconds}", shown=shown, **times, **changes)
        if workload:
            other = replace(other, workload=workload, uids={}, workloads=())
        self.context.change(lambda old: replace(old, outcomes={**old.outcomes, other.id: other}))

    def add_strikes(
        self,
        caller: str = CART,
        *,
        is_widespread: bool = False,
        calm: int = 4 * HOUR,
        times: tuple[int, ...] = (FIRST, EARLIER),
    ) -> None:
        """Record earlier kills of the victim, in which ``caller`` failed after a ``calm`` time."""
        fall = Hurt(caller, calm=calm, errors=48, is_specific=True)
        others = OtherServices(1, 48, is_widespread, is_strike=not is_widespread)
        shown = Shown(
            checks=self.intent.shown.checks,
            bystanders=Bystanders(6, (fall,), counted=6, counted_seconds=100),
            traffic={self.intent.workload: Counted(others=others)},
        )
        for seconds in times:
            self.add(seconds, shown)

    def add_other_victim(self, seconds: float = -1500, *hurt: Hurt) -> None:
        self.add(seconds, Shown(bystanders=Bystanders(6, hurt, counted=6)), MAIL)

    def list_weak_bystanders(self) -> list[str]:
        cascades = Cascades()
        for kill in newest_kills(self.context.store.newest().ledger).values():
            cascades.note(kill)
        return [*cascades.weaknesses()]
