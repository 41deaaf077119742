"""The page "Workloads": its query, and the evidence that it keeps between views."""

from datetime import timedelta
from http import HTTPStatus
from threading import Lock
from typing import Annotated

from msgspec import Meta
from starlette.datastructures import QueryParams
from starlette.exceptions import HTTPException

from chaosd.daemon.api import Api
from chaosd.daemon.queries import WorkloadsQuery, read_query
from chaosd.evidence.fleet.report import Evidence
from chaosd.history.answer import newest_kills
from chaosd.kill.context import Context
from chaosd.ledger.ledger import Ledger
from chaosd.outputs.pages.matrix import Matrix, Selection, lay_out

MAX_AGE = timedelta(minutes=1)
"""For how long the workloads aren't listed again, unless a kill has brought new evidence."""
_MAX_WAIT_SECONDS = 20.0

_PageNumber = Annotated[int, Meta(ge=1, description="a page number, from 1")]


class MatrixQuery(WorkloadsQuery, frozen=True):
    """Which rows of the matrix to show."""

    page: _PageNumber = 1


class WorkloadsPage:
    """Filtering and turning pages doesn't ask the cluster: listing a large one takes seconds."""

    def __init__(self, api: Api, context: Context) -> None:
        self._api = api
        self._context = context
        self._lock = Lock()
        self._cached: tuple[object, Evidence] | None = None  # with its cache key

    def lay_out(self, parameters: QueryParams) -> Matrix:
        """Lay out the matrix that a query asks for. Raises HTTPException."""
        query = read_query(MatrixQuery, parameters)
        selection = Selection(
            query.owner, query.target or None, query.show, query.page, query.group
        )
        return lay_out(self._evidence(WorkloadsQuery(query.target)), selection)

    def _evidence(self, place: WorkloadsQuery) -> Evidence:
        """Readers wait for each other, since most of them need the same answer."""
        if not self._lock.acquire(timeout=_MAX_WAIT_SECONDS):
            detail = "the workloads are still being read: try again"
            raise HTTPException(HTTPStatus.TOO_MANY_REQUESTS, detail, {"Retry-After": "1"})
        try:
            current = self._context.current
            kills = newest_kills(current.ledger) if current else None
            # These decide the next tests, and whoever has just changed one expects to see that.
            ledger = current.ledger if current else Ledger()
            decisions = ledger.forgiven, ledger.losses, ledger.halt_now(self._api.now)
            paused = ledger.paused_now(self._api.now)
            cache_key = place, self._context.loaded.configuration, kills, decisions, paused
            if self._cached and self._cached[0] == cache_key and self._is_fresh(self._cached[1]):
                return self._cached[1]
            self._cached = None  # so that there are never two in memory
            evidence = self._api.evidence(place)
            self._cached = cache_key, evidence
            return evidence
        finally:
            self._lock.release()

    def _is_fresh(self, evidence: Evidence) -> bool:
        return abs(self._api.now - evidence.now) < MAX_AGE  # the clock may be set back
