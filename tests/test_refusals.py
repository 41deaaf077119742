"""The words of a refusal."""

import msgspec
import pytest

from chaosd.reasons import HALTED_BY_FILE, Code, Reason
from chaosd.refusals import Exclusions, describe_refusal, drawn_reasons, main_pod_reason

FEW = Reason(Code.TOO_FEW_REPLICAS, "1 Ready, minReplicas is 3")
UNREADY = Reason(Code.NOT_ALL_READY, "1 of 3 pods Ready")
OTHER = Reason(Code.NAME_NOT_SELECTED, "api does not match web")
SHY = Reason(Code.NOT_OPTED_IN)
FOLLOWER = Reason(Code.MEMBER_NOT_SELECTED)


def excluded(*candidates: tuple[Reason, ...]) -> Exclusions:
    exclusions = Exclusions()
    for reasons in candidates:
        exclusions.note(reasons)
    return exclusions


@pytest.mark.parametrize(
    ("exclusions", "words"),
    [
        (excluded(), "nothing has opted in"),
        (
            excluded((FEW, OTHER), (UNREADY, FEW), (FEW,), (FEW,), (SHY,)),
            "2 have too few replicas (minReplicas is 3), 1 isn't Ready",
        ),
        (excluded((OTHER, FEW), (OTHER,)), "2 aren't selected by the policy"),
        (excluded((SHY, OTHER), (SHY,)), "1 hasn't opted in"),
        (excluded((Reason(Code.NO_STANDBY),)), "1 is excluded (no standby)"),
        (
            excluded((FEW,), (UNREADY,), (Reason(Code.GONE),), (Reason(Code.COOLDOWN),)),
            "1 was killed recently, 1 is gone, 1 isn't Ready, and 1 more reason",
        ),
    ],
)
def test_each_selected_workload_counts_once(exclusions: Exclusions, words: str) -> None:
    assert describe_refusal((exclusions.summarize(3),)) == (f"no target is eligible: {words}",)


def test_json_and_logs_keep_every_code() -> None:
    assert "nameNotSelected 1, tooFewReplicas 1" in excluded((OTHER, FEW)).summarize(3).detail


def test_a_named_workload_gets_its_own_reasons_and_a_step() -> None:
    reasons = excluded((UNREADY, FEW)).of_named("shop/Deployment/web")
    clauses = (UNREADY.text, "next step: try again when all its pods are Ready", FEW.text)
    assert describe_refusal(reasons, is_named=True) == clauses
    assert describe_refusal(reasons) == (*clauses, "shop/Deployment/web was skipped")


def test_a_reason_keeps_its_released_json() -> None:
    assert msgspec.json.encode(SHY) == b'{"code":"notOptedIn","detail":""}'
    assert msgspec.json.decode(b'{"code":"notOptedIn"}', type=Reason) == SHY


def test_a_stored_singleton_is_not_told_to_scale_up_whatever_its_detail_says() -> None:
    stored = msgspec.json.encode(Reason(Code.TOO_FEW_REPLICAS, is_single_on_purpose=True))
    reasons = drawn_reasons(["a"], [msgspec.json.decode(stored, type=Reason)])
    assert "if it may be down for a while" in describe_refusal(reasons)[1]


def test_only_a_fresh_halt_gets_a_step() -> None:
    halted = Reason(Code.HALTED, "by ann: incident")
    assert describe_refusal((halted,)) == (halted.text,)
    assert "chaosd resume" in describe_refusal((halted,), is_fresh=True)[1]


def test_a_halt_in_the_configuration_is_ended_there() -> None:
    stored = msgspec.json.decode(msgspec.json.encode(HALTED_BY_FILE), type=Reason)
    assert "set `halted: false`" in describe_refusal((stored,), is_fresh=True)[1]


def test_every_fresh_refusal_has_a_step() -> None:
    for code in (*Code, Code("ofANewerRelease")):
        why, step = describe_refusal((Reason(code, "a {detail}"),), is_fresh=True)
        assert "a {detail}" in why
        assert step.startswith("next step: ")


def test_followers_do_not_hide_why_the_leader_was_spared() -> None:
    assert main_pod_reason([(FOLLOWER,), (), (UNREADY, FEW)]) == (UNREADY,)
    first, _, last = describe_refusal(drawn_reasons(["a", "b"], [FOLLOWER, UNREADY]))
    assert (first, last) == (UNREADY.text, "a, b were skipped")


def test_the_answer_of_an_older_daemon_is_still_shown() -> None:
    assert describe_refusal((Reason(Code.NO_CANDIDATE, "gone 1"),)) == (
        "no target is eligible: gone 1",
    )
