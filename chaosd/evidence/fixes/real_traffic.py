"""The sentences about the errors that real clients got in a kill, and the suggested fixes.

For example: "users got 37 errors in 1,100 requests in the 110 s after the kill, as Traefik counts
them; there were none before".

The figures are the ``counts`` of one *source*, a gateway or mesh. A ``Reading`` adds what they
mean, and any ``doubt`` that keeps them from blaming or clearing the workload.
:mod:`chaosd.evidence.traffic_findings` chooses among these sentences. Nothing is decided here.
"""

import math
from collections.abc import Sequence

from chaosd.evidence.traffic_rule import Doubt, Level, Reading
from chaosd.ledger.traffic import Counted, OtherServices, SourceCounts
from chaosd.text import several

FIX_STOP = (
    "Let the old pod finish its requests: add a preStop sleep of 10 s, and exit gracefully on"
    " SIGTERM. The errors came as it stopped."
)
FIX_START = (
    "Make the readiness probe fail until the pod can serve real requests. The errors came as the"
    " new pod started, after the old one had gone."
)
FIX_CAPACITY = (
    "Run enough pods that the others can take the load of one. The errors came after the old pod"
    " had gone, and before the new one was Ready."
)
FIX_EITHER = (
    "Check in your gateway's log which pod failed. If the old one did, add a preStop sleep and exit"
    " gracefully on SIGTERM. If the new one did, make its readiness probe fail until it can serve."
)
FIX_AFTER_OUTAGE = (
    "Check whether a restarted pod is Ready before it can serve, and whether callers reconnect."
)
FIX_EITHER_SIDE = (
    "Name a page that its callers request in this workload's chaosd.io/check-path, run `chaosd"
    " forgive` for this workload, and test again. If that page fails too, add a preStop sleep, exit"
    " gracefully on SIGTERM, and make the readiness probe fail until the pod can serve. If it keeps"
    " answering, make the caller reconnect after an error."
)
NO_COUNTS = "it hasn't received Prometheus' counts for a kill"
IDLE_CALLER = (
    "a Service whose users got errors before served too few requests to show a fix. Test again when"
    " it is busy, or run `chaosd forgive` if it is gone"
)
_MAX_NAMES = 2
_DOUBTS = {
    Doubt.UNREAD: "{why}",
    Doubt.UNCLEAR: "no clear result: {figures}",
    Doubt.COSTS_TOO_LONG: "this kill must cost errors for too long to tell them from others",
    Doubt.FAILED_BEFORE: "its requests had begun to fail before the kill",
    Doubt.EMPTIED: "the Service had no ready pod for a while, and {source} doesn't count the"
    " requests that failed for that reason",
    Doubt.GAP: "its errors are unknown, because {source} restarted or wasn't scraped after the"
    " kill",
    Doubt.NO_BASELINE: "{figures}, but there are under 3 minutes of traffic without a kill to"
    " compare that with",
    Doubt.UNANSWERED: "{source} counted no response to {extra:,} requests, so callers may have"
    " timed out",
    Doubt.OTHER_KILL: "{figures}, but {other_kill}",
    Doubt.WIDESPREAD: "{figures}, but most other Services had errors too, so {source} itself may"
    " have stalled",
    Doubt.SHARED: "{figures}, but they may be those of another Service with a similar name",
}


def describe_errors(reading: Reading, counted: Counted) -> str:
    """Give the errors of a reading that doesn't clear the workload, or else its doubt."""
    counts = reading.counts
    if reading.doubt:
        return _DOUBTS[reading.doubt].format(
            source=counts.source,
            why=counts.why,
            figures=_describe_figures(counts),
            extra=math.ceil(reading.unanswered_requests),
            other_kill=name_other_kill(counted, reading),
        )
    share = counts.before.share
    comparison = f"{share:.2%} of requests failed before" if share else "there were none before"
    if counted.unavoidable:
        allowance = f"the {counted.unavoidable:.0f} s of errors that this kill may cost"
        comparison = f"that is more than {allowance}, and {comparison}"
    return f"{counts.who} got {_describe_figures(counts)}{_note_retries(counts)}; {comparison}"


def describe_calm(counts: SourceCounts, counted: Counted) -> str:
    """Say that real clients got no more errors than usual, or than the kill may cost."""
    limit = "this kill may cost" if counted.unavoidable else "before"
    return f"{counts.who} got no more errors than {limit}: {_describe_figures(counts)}"


def describe_briefly(counts: SourceCounts) -> str:
    """Give the errors in a clause for a kill's result, without the comparison."""
    errors = count_errors(counts)
    return f"{counts.source} counted {errors} from real {counts.who}{_note_retries(counts)}"


def describe_counts(reading: Reading, counted: Counted, workload: str | None) -> str:
    """Give the counts in a clause for a kill's result, with what they show or why that is unknown.

    ``workload`` is whose requests they are, if the result's headline doesn't say that.
    """
    counts = reading.counts
    errors = round(counts.after.errors)
    counter = "your gateway" if counts.who == "users" else "your mesh"
    requests = several(round(counts.after.total), "request")
    requests += f" to {workload}" if workload else ""
    if reading.level is Level.CALM:
        limit = "this kill may cost" if counted.unavoidable and errors else "usual"
        number = f" ({errors:,})" if errors else ""
        return f"{counter} counted {requests}, with no more errors than {limit}{number}"
    failures = several(errors, "error") if errors else "no errors"
    figures = f"{counter} counted {failures} in {requests}{_note_retries(counts)}"
    if reading.level is Level.HARM:
        return f"{figures}, which is more than usual"
    if reading.level is Level.NOTHING:
        return f"{figures}, but its traffic is too low or too noisy to rule out harm"
    if reading.doubt is Doubt.UNCLEAR:
        return f"{figures}, and chaosd can't tell whether the kill caused that"
    doubt = describe_errors(reading, counted).removeprefix(f"{_describe_figures(counts)}, but ")
    return f"{figures}, but {doubt}"


def name_other_kill(counted: Counted, reading: Reading | None) -> str | None:
    """Say which other kill of chaosd may explain the errors; None if there is none."""
    # Tenants read this, so the record has no name of a workload in another namespace.
    if counted.suspects:
        activity = "also testing a workload in another namespace"
    elif reading and reading.doubt is Doubt.OTHER_KILL:
        name = counted.other_kill
        activity = f"also testing {name}" if name else "running a second test"
    else:
        return None
    return f"chaosd was {activity} at that time, which may have caused the errors"


def describe_other_services(others: OtherServices, names: Sequence[str] = ()) -> str:
    """Say whose users got errors. Services without one of the ``names`` are only counted."""
    whose = [*names[:_MAX_NAMES]]
    if (unnamed := others.failing - len(whose)) > 0:
        whose.append(several(unnamed, "other Service"))
    errors = f"users of {' and '.join(whose)} got {several(others.errors, 'error')}"
    return (
        f"{errors}, as in {several(others.repeats - 1, 'earlier such test')}"
        if others.repeats
        else errors
    )


def count_errors(counts: SourceCounts) -> str:
    """Give the bare figures after a kill, such as "37 errors in 1,100 requests"."""
    errors, requests = round(counts.after.errors), round(counts.after.total)
    return f"{several(errors, 'error')} in {several(requests, 'request')}"


def _describe_figures(counts: SourceCounts) -> str:
    return (
        f"{count_errors(counts)} in the {counts.seconds:.0f} s after the kill,"
        f" as {counts.source} counts them"
    )


def _note_retries(counts: SourceCounts) -> str:
    return " (including attempts that it retried)" if counts.has_retries else ""
