"""The parts of the daemon that many installations never use, and when each is loaded.

A feature is loaded once the configuration, the ledger or a request needs it, and then stays.
tests/cli/test_startup.py names what a default start must not load.
"""

from collections.abc import Callable
from datetime import datetime

from chaosd.daemon.wiring import Connection
from chaosd.kill.context import Context
from chaosd.notify.send import read_addresses
from chaosd.on_demand import OnDemand
from chaosd.outputs.metrics.metrics import Metrics
from chaosd.risks.night import NightlyScanner
lazy from chaosd.daemon.evidence_watch import EvidenceWatch
lazy from chaosd.daemon.instruments import install_instruments
lazy from chaosd.daemon.web_routes import Web
lazy from chaosd.notify.messenger import Messenger

type Step = Callable[[], datetime]
_POLL_SECONDS = 3.0
_ADDRESS_POLL_SECONDS = 20.0


def add_measuring(context: Context, connection: Connection, *, sandbox: bool) -> Step:
    """Provide the instruments for live kills. Returns the step that follows up on those kills.

    All are loaded together, and before the first of them begins, so that no import disturbs a
    measurement. With a live policy, that is at once.
    """

    def build() -> Step:
        return install_instruments(context, connection, sandbox=sandbox)

    def has_live_kills() -> bool:
        configuration, current = context.loaded.configuration, context.current
        policies = configuration.policies if configuration else ()
        intents = current.ledger.all_intents() if current else ()
        return not (all(it.dry_run for it in policies) and all(it.dry_run for it in intents))

    measuring = context.instruments.load = OnDemand(build)
    if has_live_kills():
        measuring()
    return _once_needed(context, measuring, has_live_kills)


def add_messages(context: Context, connection: Connection, night: NightlyScanner) -> Step:
    """Return the step that sends messages, once somebody has an address."""

    def build() -> Step:
        return Messenger(context, connection.api, connection.namespace, lambda: night.blockers).step

    def has_addresses() -> bool:
        configuration = context.loaded.configuration
        return bool(configuration and read_addresses(configuration.messages.addresses))

    return _once_needed(context, OnDemand(build), has_addresses, _ADDRESS_POLL_SECONDS)


def add_evidence(context: Context, connection: Connection, metrics: Metrics) -> Step:
    """Return the step that updates the gauges of workloads, once the leader is scraped."""

    def build() -> Step:
        return EvidenceWatch(context, connection, metrics).step

    return _once_needed(context, OnDemand(build), lambda: context.leading and metrics.was_scraped)


def add_page(context: Context, connection: Connection) -> OnDemand[Web]:
    """Return the status page and its API, which their first request loads."""

    def build() -> Web:
        return Web(context, connection)

    return OnDemand(build)


def _once_needed(
    context: Context,
    feature: OnDemand[Step],
    is_needed: Callable[[], bool],
    poll_seconds: float = _POLL_SECONDS,
) -> Step:
    def step() -> datetime:
        return feature()() if feature.is_loaded or is_needed() else context.after(poll_seconds)

    return step
