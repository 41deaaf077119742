"""``chaosd risks --zone``: what would happen if a zone failed."""

from collections.abc import Iterator

import typer
from msgspec import structs

from chaosd.cli import scans
from chaosd.cli.fitting import Fields, choose_fitting
from chaosd.cli.output import EXIT_FAILURE, Failed, UsageError, print_page
from chaosd.cli.session import Session
from chaosd.findings import ZoneForecast, ZoneOutage
from chaosd.risks.scan import MAX_FINDINGS_PER_RULE, format_remedy
from chaosd.risks.zone_scan import NoForecast, scan_zones
from chaosd.risks.zones.forecast import ZONE_RULES

_SHOWN_PER_ZONE = (MAX_FINDINGS_PER_RULE, 10, 5, 3, 2, 1, 0)


def forecast_zones(
    session: Session,
    zone: str,
    rule: str | None,
    namespace: str | None,
    owner_label: str | None,
    *,
    strict: bool,
    verbose: bool,
) -> None:
    """Print the forecast, and exit as ``chaosd risks`` does."""
    if rule is not None and rule not in ZONE_RULES:
        raise UsageError(
            f"there is no rule {rule!r} for zones: write one of {', '.join(ZONE_RULES)}"
        )
    reader, source = scans.make_reader(session, namespace, owner_label)
    # A file that was named must be valid, or its etcd clusters would go unchecked.
    configuration = session.configuration if session.file else session.valid_configuration
    needs_all = session.json or verbose or rule is not None
    try:
        forecast = scan_zones(
            session.connection.api,
            zone,
            namespace=namespace,
            owner_label=reader.cluster.owner_label,
            declared=configuration.etcd if configuration else (),
            most=None if needs_all else MAX_FINDINGS_PER_RULE,
        )
    except NoForecast as error:
        raise Failed(str(error)) from None
    if rule is not None:
        forecast = _only(rule, forecast)
    if session.json:
        session.print_document({"source": source, "forecast": forecast})
    else:
        fields: Fields = {"forecast": forecast, "rule": rule, "remedy": format_remedy}
        if not needs_all:
            fields = choose_fitting("zones.txt", reader.now(), "UTC", _shorten(fields, forecast))
        print_page("zones.txt", reader.now(), "UTC", fields)
    scans.fail_if_strict(strict=strict, has_gaps=bool(forecast.unjudged))
    if any(outage.findings for outage in forecast.zones):
        raise typer.Exit(EXIT_FAILURE)


def _shorten(fields: Fields, forecast: ZoneForecast) -> Iterator[Fields]:
    """Show fewer and fewer findings of each zone. They are sorted worst first."""
    for most in _SHOWN_PER_ZONE:
        zones = (structs.replace(zone, findings=zone.findings[:most]) for zone in forecast.zones)
        yield {**fields, "forecast": structs.replace(forecast, zones=tuple(zones))}


def _only(rule: str, forecast: ZoneForecast) -> ZoneForecast:
    def narrow(outage: ZoneOutage) -> ZoneOutage:
        findings = tuple(finding for finding in outage.findings if finding.rule == rule)
        counts = {rule: len(findings)} if findings else {}
        return structs.replace(outage, findings=findings, counts=counts)

    return structs.replace(forecast, zones=tuple(map(narrow, forecast.zones)))
