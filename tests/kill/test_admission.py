"""Admission: every reason that blocks an action, alone and all at once."""

from datetime import datetime, timedelta

import msgspec
import pytest

from chaosd.config.model import Configuration, Policy
from chaosd.kill.admission import Conditions, admit, window_reasons
from chaosd.ledger import rules
from chaosd.ledger.ledger import Ledger
from chaosd.reasons import Code, Reasons
from chaosd.schedule.windows import Always, Weekly, Windows
from tests.ledger.ledgers import (
    API,
    HOUR,
    NOW,
    SECOND,
    STOP,
    changed,
    configuration,
    intent,
    led,
    policy,
)

OFFICE = Windows("UTC", ((Weekly(frozenset(range(5)), 9 * 3600, 17 * 3600),),))  # NOW is 10:00
ACTION = "web/*/2026-03-04T10:00:00Z#0"


def asked(
    ledger: Ledger | None = None,
    settings: Configuration | None = None,
    one: Policy | None = None,
    *,
    at: datetime = NOW,
    action: str = ACTION,
    **conditions: object,
) -> Reasons:
    """What speaks against an action, all being fine but what is given."""
    circumstances = Conditions(**{"now": NOW, "ledger": ledger or led(), **conditions})  # type: ignore[arg-type]
    return admit(circumstances, settings or configuration(), one or policy(), action, at)


@pytest.mark.parametrize("seconds", [-1, 5, 6])
@pytest.mark.parametrize("stamp", ["settled_at", "verdict_at", "closed_at"])
def test_a_clock_far_behind_the_newest_entry_is_distrusted(stamp: str, seconds: int) -> None:
    """Each instant that the ledger holds of terms, intents and steps counts; API servers' clocks
    may differ by a few seconds."""
    at = NOW + seconds * SECOND
    item = intent("api", API, NOW - HOUR, steps=(), closed_at=NOW - HOUR)
    ledger = msgspec.structs.replace(led(), outcomes={item.id: changed(item, **{stamp: at})})
    step = msgspec.structs.replace(intent().steps[0], reserved_at=NOW - HOUR, settled_at=at)
    by_step = msgspec.structs.replace(led(), outcomes={item.id: changed(item, steps=(step,))})
    by_term = rules.lead(led(), "b", at)
    for candidate in (ledger, by_step, by_term):
        codes = [reason.code for reason in asked(candidate)]
        assert codes == ([Code.CLOCK_BACKWARDS] if seconds > 5 else [])


def test_a_users_clock_in_a_timestamp_does_not_cause_distrust() -> None:
    """Halts and pauses may come from a laptop that goes wrong."""
    late = msgspec.structs.replace(STOP, at=NOW + 9 * HOUR)
    ledger = rules.halt(led(), late, "api")
    assert asked(ledger) == ()


@pytest.mark.parametrize(
    ("now", "deadline", "expected"),
    [
        ("09:00:00", 10, []),
        ("08:59:59", 10, [Code.WINDOW_CLOSED]),
        ("16:49:59", 10, []),
        ("16:50:00", 10, [Code.WINDOW_TOO_SHORT]),
        ("16:59:59", 10, [Code.WINDOW_TOO_SHORT]),
        ("17:00:00", 10, [Code.WINDOW_CLOSED]),
        ("09:00:00", 8 * 60, [Code.WINDOW_TOO_SHORT]),
    ],
)
def test_a_kill_needs_time_to_recover_within_its_window(
    now: str, deadline: int, expected: list[Code]
) -> None:
    """The last instant open for kills lies a deadline before the window closes."""
    item = policy(windows=OFFICE, deadline=timedelta(minutes=deadline))
    at = datetime.fromisoformat(f"2026-03-04T{now}Z")
    assert [reason.code for reason in window_reasons(item, at)] == expected
    assert [reason.code for reason in asked(Ledger(), one=item, now=at, at=at)] == expected


def test_a_closed_window_gives_its_reason() -> None:
    """Which rule keeps them closed, or when they close."""
    item = policy(windows=OFFICE)
    [closed] = window_reasons(item, NOW - 2 * HOUR)
    assert closed.detail == "outside every allow window (Mon-Fri 09:00-17:00 UTC)"
    [denied] = window_reasons(policy(windows=Windows("UTC", (), (Always("freeze"),))), NOW)
    assert denied.detail == "denied by 'freeze' (always)"
    [short] = window_reasons(item, NOW + 7 * HOUR - SECOND)
    assert short.detail == "open only until Wed 2026-03-04 17:00:00 UTC, within the deadline of 10m"
