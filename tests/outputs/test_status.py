"""The status: what can be killed, and what blocks kills."""

from datetime import timedelta
from typing import Any

import msgspec
import pytest

from chaosd.config.model import Configuration, Limits
from chaosd.kill.lead import Activity, LeaseSpec
from chaosd.kill.state import LastAttempt, Survey
from chaosd.ledger.ledger import Ledger, Result, Step, Verdict
from chaosd.outputs.status import (
    MAX_OUTCOMES_SHOWN,
    LimitUse,
    State,
    Status,
    StatusInputs,
    kills,
    status,
)
from chaosd.reasons import Code, Reason
from tests.outputs.scene import START, VICTIM, configuration, nights, policy
from tests.outputs.statuses import AROUND, HALT, ago, intent, ledger, open_intent, seen
from tests.support.tables import named_rows


def test_a_live_configuration_without_trouble_has_no_obstacle() -> None:
    """Without halt, window, limit or trouble a live policy can kill, and no reason is given."""
    result = seen()
    assert (result.can_kill, result.because) == (True, ())
    assert result.why_not == "none"


@named_rows(
    ("book", "settings", "conditions", "because"),
    {
        "halted by a user": (ledger(halt=HALT), None, {}, "halted: by alice: deploy freeze"),
        "halted by annotation": (
            ledger(),
            None,
            {"annotation_halt": "stop"},
            "halted: by annotation: stop",
        ),
        "halted by configuration": (
            ledger(),
            configuration(halted=True),
            {},
            "halted: by the configuration: halted: true",
        ),
        "paused": (ledger(paused={"web": HALT}), None, {}, "policyPaused: by alice: deploy freeze"),
        "invalid configuration": (
            ledger(),
            None,
            {"problems": ("line 3: 25:00",)},
            "configurationInvalid: line 3: 25:00",
        ),
        "no leader": (ledger(leader=None), None, {}, "notLeading: no leader"),
        "window closed": (
            ledger(),
            configuration(policy(windows=nights())),
            {},
            "windowClosed: outside every allow window (Mon-Sun 22:00-06:00 UTC)",
        ),
        "concurrent limit": (
            ledger(open_intent()),
            None,
            {},
            "limitConcurrent: all policies: 1 of 1 not recovered yet",
        ),
        "unrecovered": (
            ledger(open_intent(verdict=Verdict.NOT_RECOVERED)),
            configuration(limits=Limits(unrecovered=1)),
            {},
            "unrecovered: 1 workload did not recover: shop/Deployment/web",
        ),
        "hourly limit": (
            ledger(intent(reserved_at=ago(minutes=30))),
            configuration(limits=Limits(per_hour=1)),
            {},
            "limitPerHour: all policies: 1 of 1 in the last 60 minutes",
        ),
    },
)
def test_each_obstacle_is_named(
    book: Ledger, settings: Configuration | None, conditions: dict[str, Any], because: str
) -> None:
    """Whatever keeps chaosd from killing is said, in the words of a skipped attempt."""
    result = seen(book, settings, **conditions)
    assert (result.can_kill, result.because) == (False, (because,))
    assert result.why_not == because.partition(":")[0]


def test_an_unusable_ledger_comes_first() -> None:
    """Without a ledger nothing can be killed, and that is the first thing said."""
    state = status(None, configuration(), AROUND, ledger_problem="the ledger is gone")
    assert state.can_kill is False
    assert state.because == ("ledgerUnreadable: the ledger is gone",)
    assert state.ledger_problem == "the ledger is gone"


def test_without_a_configuration_only_a_no_is_certain() -> None:
    """A command that has no configuration does not claim that anything could be killed."""
    state = status(ledger(), None, AROUND)
    assert (state.can_kill, state.why_not) == (None, "unknown")
    halted = status(ledger(halt=HALT), None, AROUND)
    assert (halted.can_kill, halted.because) == (False, ("halted: by alice: deploy freeze",))


def test_a_reason_that_all_policies_share_is_listed_once() -> None:
    """Shared reasons come first and once; a policy's own reasons carry its name."""
    settings = configuration(policy(), policy("night", windows=nights()), halted=True)
    assert seen(settings=settings).because == (
        "halted: by the configuration: halted: true",
        "night: windowClosed: outside every allow window (Mon-Sun 22:00-06:00 UTC)",
    )


def test_one_free_policy_is_enough_to_kill() -> None:
    """What blocks one policy blocks only that one."""
    result = seen(settings=configuration(policy(), policy("night", windows=nights())))
    assert result.can_kill is True
    assert [bool(policy.against) for policy in result.policies] == [False, True]


def test_a_dry_run_never_kills() -> None:
    """Policies that touch nothing don't count, however free they are."""
    result = seen(settings=configuration(policy(dry_run=True)))
    assert result.can_kill is False
    assert result.because == ("every policy is a dry run: nothing is touched",)
    assert result.why_not == "dryRun"


def test_halts_say_who_why_and_when() -> None:
    """All three sources of a halt show together; only a command leaves a name and a time."""
    result = seen(ledger(halt=HALT), configuration(halted=True), annotation_halt="")
    assert [(h.source, h.why, h.since) for h in result.halts] == [
        ("command", "deploy freeze", HALT.at),
        ("annotation", "no reason given", None),
        ("configuration", "halted: true", None),
    ]


def test_limits_count_real_kills_and_dry_runs_apart() -> None:
    """Global limits show twice when a policy is a dry run, a policy's own with its own kind."""
    dry = intent(
        1,
        policy="dry",
        dry_run=True,
        reserved_at=ago(minutes=1),
        result=Result.DRY_RUN,
        verdict=None,
    )
    settings = configuration(
        policy(),
        policy("dry", dry_run=True, limits=Limits(per_day=5)),
        limits=Limits(per_hour=6, min_gap=timedelta(minutes=5)),
    )
    assert seen(ledger(dry, intent(2, reserved_at=ago(minutes=2))), settings).limits == (
        LimitUse("", "perHour", 1, 6, 5, dry_run=False),
        LimitUse("", "minGap", 1, 1, 0, dry_run=False),
        LimitUse("", "perHour", 1, 6, 5, dry_run=True),
        LimitUse("", "minGap", 1, 1, 0, dry_run=True),
        LimitUse("dry", "perDay", 1, 5, 4, dry_run=True),
    )


@pytest.mark.parametrize(
    ("changes", "state"),
    [
        ({}, State.RECOVERING),
        ({"verdict": Verdict.NOT_RECOVERED}, State.UNRECOVERED),
        ({"result": None}, State.UNDER_WAY),
        (
            {
                "result": None,
                "steps": (Step(1, VICTIM, START, START + timedelta(seconds=10)),),
            },
            State.STRIKING,
        ),
    ],
)
def test_open_intents_say_where_they_are(changes: dict[str, Any], state: State) -> None:
    """Each stage of an intent's life has a name of its own."""
    (intent,) = seen(ledger(open_intent(**changes, seen="2 of 3 Ready"))).open_intents
    assert (intent.state, intent.seen, intent.victim) == (
        state,
        "2 of 3 Ready",
        "shop/web-7f9c-x2k4p",
    )


def test_an_unrecovered_workload_comes_with_the_command_that_forgives_it() -> None:
    """Nobody has to look up what to type at 3 a.m."""
    stuck = open_intent(verdict=Verdict.NOT_RECOVERED, verdict_at=ago(hours=1))
    (item,) = seen(ledger(stuck, open_intent(number=1))).unrecovered
    assert item.command == "chaosd forgive shop/Deployment/web"
    assert item.at == stuck.reserved_at
    assert item.look == "kubectl describe deployment web -n shop"


def test_the_newest_outcomes_come_first() -> None:
    """Twenty outcomes are shown, the last one on top, with how long it took to recover."""
    book = ledger(*(intent(number) for number in range(25)))
    outcomes = seen(book).outcomes
    assert [int(item.intent, 16) for item in outcomes] == list(range(MAX_OUTCOMES_SHOWN))
    assert {item.seconds for item in outcomes} == {34.0}


@pytest.mark.parametrize(
    "verdict", [Verdict.NOT_RECOVERED, Verdict.FORGIVEN, Verdict.INCONCLUSIVE, None]
)
def test_only_a_recovery_has_a_duration(verdict: Verdict | None) -> None:
    """What did not recover in time has no recovery time that would look good in a table."""
    (outcome,) = seen(ledger(intent(verdict=verdict))).outcomes
    assert outcome.seconds is None


def lease(holder: str, renewed: str) -> LeaseSpec:
    return LeaseSpec(holder_identity=holder, renew_time=renewed)


@pytest.mark.parametrize(
    ("spec", "because"),
    [
        (lease("chaosd-0.aaaa", "2026-11-05T09:59:57.000000Z"), ()),
        (
            lease("chaosd-0.aaaa", "2026-11-05T09:50:00.000000Z"),
            ("notLeading: chaosd-0.aaaa renewed its lease 10m ago: is chaosd running?",),
        ),
        (
            lease("", "2026-11-05T09:59:57.000000Z"),
            ("notLeading: chaosd-0.aaaa does not hold the lease any more",),
        ),
        (
            lease("chaosd-0.aaaa", "nonsense"),
            ("notLeading: chaosd-0.aaaa does not hold the lease any more",),
        ),
    ],
)
def test_a_dead_leader_is_noticed_by_its_lease(spec: LeaseSpec, because: tuple[str, ...]) -> None:
    """A command that reads the Lease sees that nobody is at work, and says so."""
    result = seen(known=StatusInputs(lease=spec))
    assert (result.can_kill, result.because) == (not because, because)


def test_a_leader_whose_lease_ran_out_cannot_kill() -> None:
    """The process that leads by the ledger is asked for its lease."""
    result = seen(known=StatusInputs(holder="chaosd-0.aaaa"), leading=False)
    assert result.can_kill is False
    assert result.policies[0].against[0].code is Code.NOT_LEADING


def test_a_standby_reports_the_leaders_state() -> None:
    """A process that does not lead does not count its own lease, clock or end against chaosd."""
    result = seen(
        known=StatusInputs(holder="chaosd-1.bbbb"), leading=False, stopping=True, doubt="?"
    )
    assert result.can_kill is True
    assert result.leader is not None
    assert result.leader.here is False


def test_a_standby_with_another_configuration_does_not_report_the_leaders_state() -> None:
    """What its own policies could do says nothing about the leader's."""
    known = StatusInputs(holder="chaosd-1.bbbb", other_configuration="chaosd-0.aaaa has another")
    result = seen(known=known, leading=False)
    assert result.can_kill is None
    assert result.because == ("notLeading: chaosd-0.aaaa has another",)
    assert seen(ledger(halt=HALT), known=known, leading=False).can_kill is False


def test_a_leader_has_no_doubt_left_from_its_time_as_a_standby() -> None:
    known = StatusInputs(holder="chaosd-0.aaaa", other_configuration="the last one had another")
    assert seen(known=known).can_kill is True


def test_in_memory_state_wins_over_the_ledger() -> None:
    """The ledger knows no skipped attempts; without a memory its newest intent is the last."""
    book = ledger(intent(1), intent(2))
    (web,) = seen(book).policies
    assert web.last_attempt == LastAttempt(ago(hours=3, minutes=1), "web/*/x#1", "killed")
    skipped = LastAttempt(START, "web/*/y#0", "skipped")
    soon = START + timedelta(minutes=3)
    activity = Activity({"web": skipped}, {"web": soon})
    known = StatusInputs(activity=activity, surveys={"web": Survey(START, {"eligible": 2})})
    (web,) = seen(book, known=known).policies
    assert (web.last_attempt, web.next_slot, web.candidates) == (skipped, soon, {"eligible": 2})
    past = StatusInputs(activity=Activity(next_slots={"web": START}))
    assert seen(book, known=past).policies[0].next_slot is None


def test_the_leaders_activity_fits_an_annotation() -> None:
    """However many policies there are: the newest attempts, with the first words of their reasons;
    and what somebody else writes there is no error."""
    long = (Reason(Code.NO_CANDIDATE, "x" * 5000),) * 9
    many = {
        f"policy-{n:03}": LastAttempt(START - timedelta(hours=n), "id", "skipped", long)
        for n in range(100)
    }
    text = Activity(many, dict.fromkeys(many, START)).text()
    result = Activity.read(text)
    assert len(text) < 16 * 1024
    assert 5 < len(result.attempts) < 100
    assert result.attempts["policy-000"].reasons[0].detail == "x" * 200
    assert (
        Activity.read("{") == Activity.read(None) == Activity.read('{"attempts": 1}') == Activity()
    )


def test_the_kills_of_the_ledger() -> None:
    """All of them, newest first, open or over."""
    result = kills(ledger(intent(1), open_intent(reserved_at=START), intent(2)))
    assert [item.state for item in result] == [State.RECOVERING, None, None]
    assert [item.seconds for item in result] == [None, 34.0, 34.0]


def test_windows_say_when_they_change() -> None:
    """A closed window names its opening."""
    (night,) = seen(settings=configuration(policy(windows=nights()))).policies
    assert not night.window.open
    assert night.window.next_change == START.replace(hour=22)
    (night,) = seen(
        settings=configuration(policy(windows=nights())), now=START.replace(hour=23)
    ).policies
    assert night.window.open


def test_the_status_survives_a_json_round_trip() -> None:
    """Programs get camelCase keys and RFC 3339 instants, and nothing is lost."""
    result = seen(ledger(open_intent(), intent(1), halt=HALT), known=StatusInputs(holder="x"))
    text = msgspec.json.encode(result)
    raw = msgspec.json.decode(text)
    assert raw["canKill"] is False
    assert raw["halts"][0]["since"] == "2026-11-05T09:55:00Z"
    assert raw["openIntents"][0]["recoverBy"] == "2026-11-05T07:10:00Z"
    assert msgspec.json.decode(text, type=Status) == result
