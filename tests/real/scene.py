"""A daemon behind a fault proxy in a shop, and a way to run several scenarios at once."""

import signal
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from pathlib import Path

from chaosd.ledger.ledger import Intent, Result
from tests.contract.site import Site
from tests.real.control_plane import ControlPlane
from tests.real.daemon import Daemon
from tests.real.proxy import Held, Proxy
from tests.real.shop import FILE, Shop
from tests.support.waiting import until

ROOMY = FILE.replace("concurrent: 2", "concurrent: 4")
MORE = ("api", "cart")
_PATIENCE = 120.0


class Scene:
    """A shop with the Deployments MORE in it, too, where four victims at once are allowed."""

    def __init__(
        self,
        site: Site,
        plane: ControlPlane,
        folder: Path,
        file: str = ROOMY,
        *,
        budgets: bool = True,
    ) -> None:
        self.shop = Shop(site, plane, folder, file, budgets=budgets)
        for name in MORE:
            self.shop.open(name)
        self.proxy = Proxy(plane.url, plane.ca)

    def goes_on(self, *shown: object, meanwhile: Callable[[], None] = lambda: None) -> None:
        """Wait for a kill that begins after this; ``shown`` is what to show when none comes,
        ``meanwhile`` is done again and again."""
        now = datetime.now(UTC)

        def killed() -> list[Intent]:
            meanwhile()
            intents = self.shop.ledger().all_intents()
            return [i for i in intents if i.result is Result.KILLED and i.reserved_at > now]

        until(killed, lambda: (self.shop.ledger(), *shown), _PATIENCE)

    def settles(self, intent: str, *shown: object) -> Result:
        """Wait until an intent's outcome is known; returns it."""

        def result() -> Result | None:
            actual = self.shop.ledger().find(intent)
            return actual.result if actual else None

        return until(result, lambda: (intent, self.shop.ledger(), *shown), _PATIENCE)

    def refuses_late(self, eviction: Held, intent: Intent, *shown: object) -> None:
        """Let an eviction arrive that was fenced meanwhile, and check that it kills nothing."""
        pod = self.shop.place.get("pods", intent.victim.name)
        assert pod is None or pod["metadata"]["resourceVersion"] != intent.victim.resource_version
        eviction.release()
        # chaosd goes on killing. It may have evicted the same pod (404), or another one under the
        # same budget, which the API server asks before it compares the preconditions (429).
        assert until(eviction.answered, *shown) in (404, 409, 429)


def ends(shop: Shop, *daemons: Daemon, late: float = 0) -> None:
    """Let daemons end as they should; then nothing moves any more, and no promise is broken."""
    for daemon in daemons:
        daemon.signal(signal.SIGTERM)
    for daemon in daemons:
        assert daemon.wait() == 0, daemon.process.returncode
    assert not (unsettled := shop.ledger().unsettled()), unsettled
    assert not (broken := shop.broken(late)), broken
    assert not (denied := shop.denied()), denied


def at_once(*stories: Callable[[], None]) -> None:
    """Tell stories that mostly wait at the same time; all that fail are raised, as one group."""
    with ThreadPoolExecutor(len(stories)) as pool:
        reported = [pool.submit(story) for story in stories]
    failed = [error for item in reported if (error := item.exception()) is not None]
    if failed:
        raise BaseExceptionGroup("stories", failed)
