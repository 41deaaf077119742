"""The ConfigMap in which the CronJob leaves its result for the daemon.

The chart creates it empty, because permission to create can't be limited to one name.
"""

from datetime import MAXYEAR, MINYEAR, datetime
from typing import Annotated

import msgspec

from chaosd.api_client.api import Api
from chaosd.api_client.documents import TIMEOUT
from chaosd.api_client.resources import CONFIG_MAPS
from chaosd.calls import CallFailed, Forbidden, NotFound
from chaosd.http import UNREADABLE
from chaosd.k8s.meta import Record
from chaosd.victims.etcd.drill.result import DrillResult
from chaosd.victims.etcd.drill.status import DrillReading

RECORD_NAME = "chaosd-restore-drill"
_RESULT_KEY = "result.json"
_DUE_KEY = "due"
_Time = Annotated[datetime, msgspec.Meta(tz=True)]


class _ConfigMap(Record, frozen=True):
    data: dict[str, str] | None = None


class DrillRecord:
    """Reads and writes the record in chaosd's namespace."""

    def __init__(self, api: Api, namespace: str) -> None:
        self._api = api
        self._where = CONFIG_MAPS, namespace, RECORD_NAME

    def read(self, now: datetime) -> DrillReading:
        """Read the record. Never raises: whatever goes wrong is the reading's error."""
        try:
            return _decode(self._read_data(), now)
        except NotFound:
            error = "doesn't exist. Set restoreDrill.enabled in the chart."
        except Forbidden:
            error = "may not be read. The chart allows it with restoreDrill.enabled."
        except CallFailed as failure:
            error = f"can't be read ({failure})."
        except UNREADABLE:
            error = "doesn't hold a result that this version of chaosd can read."
        return DrillReading(now, error=f"The ConfigMap {RECORD_NAME} {error}")

    def announce(self, due: datetime) -> None:
        """Promise a result by ``due``. Raises CallFailed.

        An earlier promise stays: else drills that always crash would pass while each one runs.
        """
        if _DUE_KEY not in self._read_data():
            self._write({_DUE_KEY: due.isoformat()})

    def report(self, result: DrillResult) -> None:
        """Store a result, which keeps the promise. Raises CallFailed; may be repeated."""
        self._write({_RESULT_KEY: msgspec.json.encode(result).decode(), _DUE_KEY: None})

    def _read_data(self) -> dict[str, str]:
        return self._api.get(*self._where, _ConfigMap, timeout=TIMEOUT).data or {}

    def _write(self, data: dict[str, str | None]) -> None:
        self._api.patch(*self._where, {"data": data}, _ConfigMap, timeout=TIMEOUT)


def _decode(data: dict[str, str], now: datetime) -> DrillReading:
    result = None
    due = None
    if _RESULT_KEY in data:
        result = msgspec.json.decode(data[_RESULT_KEY], type=DrillResult)
        msgspec.convert([result.at, result.data_at], list[_Time | None])  # each has a time zone
        if result.at.year in (MINYEAR, MAXYEAR):
            raise ValueError("not every time zone can show this time")
    if _DUE_KEY in data:
        due = msgspec.convert(data[_DUE_KEY], _Time)
    return DrillReading(now, result, due)
