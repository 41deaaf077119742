"""The nightly scan for risks, which the leader runs."""

from datetime import datetime, time, timedelta
from zoneinfo import ZoneInfo

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.documents import RISKS_NAME, HistoryDocument
from chaosd.api_client.resources import PERSISTENT_VOLUMES, SERVICES
from chaosd.config.model import Configuration
from chaosd.evidence.fleet.status_log import StatusLog
from chaosd.findings import Risks
from chaosd.history.old_records.scans import upgrade_risks
from chaosd.history.records import MAX_DOCUMENT_BYTES, pack, unpack
from chaosd.history.store import write_document
from chaosd.k8s.meta import LONG_AGO
from chaosd.kill.context import Context
from chaosd.on_demand import LOADING
from chaosd.risks.blockers.record import Blocker
from chaosd.schedule.times import number
from chaosd.victims.rights import find_missing_permissions, permissions_for_risks
lazy from chaosd.risks import night_scan

_WINDOW_START = time(1)
_WINDOW_LENGTH = timedelta(hours=4)
MAX_LATENESS = timedelta(hours=1)
_RETRY_DELAY = timedelta(minutes=3)
_STEP_SECONDS = 60.0
_STANDBY_SECONDS = 5.0
"""A new leader has no risks to show until its first step. Waiting for that sends no request."""


def last_scan_due(seed: str, zone: str, now: datetime) -> datetime:
    """When the last scan was due: between 01:00 and 05:00, at a minute that depends on the seed."""
    local = now.astimezone(ZoneInfo(zone))
    after = timedelta(minutes=number(seed, "risks") % (_WINDOW_LENGTH // timedelta(minutes=1)))
    due = datetime.combine(local.date(), _WINDOW_START, local.tzinfo) + after
    return due if due <= local else due - timedelta(days=1)


class Night(Struct, frozen=True):
    """What is stored in the risks ConfigMap.

    ``began`` is when the last scan began. ``found`` and the permanent upgrade ``blockers`` are from
    the last scan that finished.
    """

    began: datetime = LONG_AGO
    found: Risks = Risks()
    blockers: tuple[Blocker, ...] = ()
    statuses: StatusLog = StatusLog()
    has_safe_patches: bool = False
    knows_workers: bool = False
    """Whether the scan withheld the patches that harm workers and schedulers."""
    knows_lone_stores: bool = False
    """Whether the scan withheld the patches that restart the only pod of a store."""

    def encode(self) -> str:
        """Encode it for a ConfigMap. Findings stay if they fit, and statuses get the rest."""
        text = self._pack()
        if len(text) < MAX_DOCUMENT_BYTES:
            return text
        if len(replace(self, statuses=StatusLog())._pack()) >= MAX_DOCUMENT_BYTES:
            return Night(self.began, statuses=self.statuses).encode()
        half = self.statuses.first(len(self.statuses.services) // 2)
        return replace(self, statuses=half).encode()

    def _pack(self) -> str:
        return pack(msgspec.json.encode(self).decode())

    @classmethod
    def read(cls, text: str) -> Night:
        """Decode what :meth:`encode` wrote. Anything else means that there was no scan yet."""
        try:
            night = _NIGHT_DECODER.decode(unpack(text))
        except ValueError, RecursionError:
            return cls()
        risks = upgrade_risks(
            night.found,
            has_safe_patches=night.has_safe_patches,
            knows_workers=night.knows_workers,
            knows_lone_stores=night.knows_lone_stores,
        )
        return replace(night, found=risks)


_NIGHT_DECODER = msgspec.json.Decoder(Night)


class NightlyScanner:
    """Scans the cluster once a night, and puts the findings in ``context.night.risks``.

    It only reads, and only scans if it has the permissions. ``namespace`` is chaosd's own, and
    ``server`` is the address of the API server.

    The start of a scan is stored first. So if the scan kills the process, the next process doesn't
    try again that night.
    """

    def __init__(self, context: Context, api: Api, namespace: str, server: str) -> None:
        self._context = context
        self._api = api
        self._server = server
        self._document = HistoryDocument(api, namespace, RISKS_NAME)
        self._began: datetime | None = None  # the last scan, by any leader
        self._not_before = LONG_AGO
        self.blockers: tuple[Blocker, ...] = ()
        """What will block the next node upgrade, as of the last scan."""

    def step(self) -> datetime:
        """Scan if it is time, and return when to run again.

        Raises CallFailed; the scan is then retried after a few minutes.
        """
        context = self._context
        configuration = self._context.loaded.configuration
        if configuration is None or not context.leading:
            self._began = None  # another process may scan meanwhile
            return context.after(_STANDBY_SECONDS)
        if self._began is None:
            document = self._document.read()
            night = Night.read(document.text) if document else Night()
            self._began = night.began
            context.night.risks = night.found
            self.blockers = night.blockers
        now = context.clock.now()
        zone = configuration.windows.zone
        due = last_scan_due(context.seed(configuration), zone, now)
        if self._began < due and now - due < MAX_LATENESS and now >= self._not_before:
            self._not_before = now + _RETRY_DELAY
            self.scan(configuration)
            self._began = now
        return context.after(_STEP_SECONDS)

    def scan(self, configuration: Configuration) -> None:
        """Scan now."""
        context = self._context
        api = self._api
        wanted = permissions_for_risks(configuration)
        missing = find_missing_permissions(api, wanted)
        # The Service check and node policies list these too, so they don't show a wish for a scan.
        shared = (SERVICES.full_name, PERSISTENT_VOLUMES.full_name)
        if all(need in missing for need in wanted if need.resource not in shared):
            refusals = dict.fromkeys(f"chaosd may not list {need.resource}" for need in missing)
            context.night.risks = Risks(unread=tuple(refusals))
            return
        began = context.clock.now()
        self._write(Night(began, context.night.risks, self.blockers))
        with LOADING:
            scans = night_scan  # this first use imports all the rules
        # Each reads the cluster again, because their objects may not fit into memory together.
        context.night.risks = scans.find_risks(api, configuration, self._server, context)
        self.blockers = scans.find_blockers(api, configuration)
        zones = scans.forecast_zones(api, configuration)
        context.night.risks = replace(context.night.risks, zones=zones)
        self._write(Night(began, context.night.risks, self.blockers))

    def _write(self, night: Night) -> None:
        document = self._document.read()
        if document:
            night = replace(night, statuses=Night.read(document.text).statuses)
        night = replace(night, has_safe_patches=True, knows_workers=True, knows_lone_stores=True)
        write_document(self._document, document, night.encode())
