"""Runs a scan, or the nightly scan, on a simulated cluster."""

from datetime import UTC, datetime

from chaosd.findings import Coverage, Finding
from chaosd.risks.night import NightlyScanner, last_scan_due
from chaosd.risks.scan import Reader, scan_cluster
from tests.daemon.served import Served
from tests.risks.shop import Json
from tests.support.lab import Lab

DUE = last_scan_due("x", "UTC", datetime(2026, 3, 4, 10, tzinfo=UTC))
TOO_TIGHT: dict[str, Json | None] = {
    "PodDisruptionBudget": {"spec": {"maxUnavailable": None, "minAvailable": 2}}
}


def watching(found: Served) -> NightlyScanner:
    """What looks at night, in a process that has just begun to."""
    connection = found.daemon.connection
    server = connection.where().server
    return NightlyScanner(found.daemon.context, connection.api, connection.namespace, server)


def scan(lab: Lab, namespaces: list[str] | None = None) -> tuple[list[Finding], Coverage]:
    reader = Reader(lab.api, namespaces)
    reader.read_namespaces()
    return list(scan_cluster(reader, {})), reader.coverage()
