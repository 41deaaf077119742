"""Whether an etcd cluster can lose members: each refusal, and what approval guarantees."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from chaosd.config.model import MemberRole
from chaosd.reasons import Code
from chaosd.victims.etcd.health import MAX_LAG, ClusterHealth, Listed, MemberReply, role_reasons
from tests.support.etcd import health, reply
from tests.support.tables import named_rows

LEARNER = Listed(9, "etcd-9", is_learner=True)


def cluster(voters: int) -> ClusterHealth:
    """So many voters that are well, and the learner 9."""
    names = "abcdef123"[:voters]
    output = [reply(name, of=names) for name in names]
    output = [replace(item, listed=(*item.listed, LEARNER)) for item in output]
    return health(*output, reply("9", of=""))


def codes(seen: ClusterHealth, hit: str = "") -> set[Code]:
    lost = [member for member in seen.members if member.id in hit]
    return {reason.code for reason in (*seen.against, *seen.loss_reasons(lost))}


@pytest.mark.parametrize(
    ("voters", "quorum", "margin"), [(1, 1, 0), (2, 2, 0), (3, 2, 1), (4, 3, 1), (5, 3, 2)]
)
def test_figures(voters: int, quorum: int, margin: int) -> None:
    """Learners don't count."""
    seen = cluster(voters)
    assert (seen.voters, seen.quorum, seen.healthy) == (voters, quorum, voters)
    assert (seen.margin, seen.leader) == (margin, "etcd-a")
    few = {Code.ETCD_FEW_VOTERS, Code.ETCD_QUORUM} if voters < 3 else set()
    assert codes(seen) == few


@named_rows(
    ("changes", "code", "detail"),
    {
        "unreachable": (
            {"error": "refused"},
            Code.ETCD_UNHEALTHY,
            "2 of 3 voters healthy, not etcd-b (b)",
        ),
        "another cluster": (
            {"cluster_id": 0xD},
            Code.ETCD_DISAGREES,
            "they are in 2 clusters: c, d",
        ),
        "another member list": ({"of": "ab"}, Code.ETCD_DISAGREES, "2 different member lists"),
        "another leader": ({"leader": "c"}, Code.ETCD_DISAGREES, "name 2 leaders: a, c"),
        "no leader": ({"leader": ""}, Code.ETCD_NO_LEADER, "no leader is known to b"),
        "alarm": ({"alarms": {"b": "NOSPACE"}}, Code.ETCD_ALARM, "alarm NOSPACE on etcd-b (b)"),
        "alarm on an unknown member": (
            {"alarms": {"7": "CORRUPT"}},
            Code.ETCD_ALARM,
            "alarm CORRUPT on 7",
        ),
        "lagging": ({"applied": 3999}, Code.ETCD_LAG, "etcd-b (b) by 1001 entries"),
    },
)
def test_what_one_member_says(changes: dict[str, Any], code: Code, detail: str) -> None:
    """One reason, with its figures, whoever would be killed."""
    seen = health(reply("a"), reply("b", **changes), reply("c"))
    [reason] = [reason for reason in seen.against if reason.code is not Code.ETCD_QUORUM]
    assert reason.code is code
    assert reason.detail.startswith("etcd main: ")
    assert detail in reason.detail


def test_the_lag_that_is_allowed() -> None:
    """Up to the bound; a leader that is behind leads anyway."""
    for applied in (5000 - MAX_LAG, 9000):
        seen = health(reply("a"), reply("b", applied=applied), reply("c"))
        assert seen.against == ()


def test_a_leader_that_is_not_a_member() -> None:
    """All name one that they don't list."""
    seen = health(*(reply(name, leader="8") for name in "abc"))
    assert (codes(seen), seen.leader) == ({Code.ETCD_NO_LEADER}, None)


@pytest.mark.parametrize(
    ("voters", "hit", "fits"),
    [(3, "a", True), (3, "ab", False), (4, "ab", False), (5, "ab", True), (5, "abc", False)],
)
def test_members_that_go_together(voters: int, hit: str, fits: bool) -> None:
    """As many as leave a quorum; a learner is nobody's loss."""
    for lost in (hit, f"{hit}9"):
        assert codes(cluster(voters), lost) == (set() if fits else {Code.ETCD_QUORUM})


answers = st.one_of(
    st.just("refused"),
    st.builds(
        reply,
        st.sampled_from("abcde"),
        of=st.sampled_from(["abc", "abcde", "ab"]),
        error=st.sampled_from(["", "", "", "no read"]),
        cluster_id=st.sampled_from([1, 1, 1, 2]),
        leader=st.sampled_from(["a", "a", "a", "b", ""]),
        applied=st.sampled_from([5000, 5000, 9000]),
        alarms=st.sampled_from([{}, {}, {"a": "CORRUPT"}]),
    ),
)


@given(
    st.one_of(
        st.lists(answers, max_size=6).map(lambda said: health(*said) if said else health("no")),
        st.integers(1, 7).map(cluster),
    ),
    st.sets(st.sampled_from("abcdefg"), min_size=1).map("".join),
)
def test_an_allowed_kill_leaves_a_quorum(seen: ClusterHealth, hit: str) -> None:
    """Whatever is answered: what passes is healthy, and works without those that are lost."""
    if codes(seen, hit):
        return
    voters = [member for member in seen.members if member.role != "learner"]
    assert len(voters) >= 3
    assert all(member.healthy for member in voters)
    assert all(member.lag is not None and member.lag <= MAX_LAG for member in voters)
    assert [member.role for member in voters].count("leader") == 1
    assert sum(member.id not in hit for member in voters) > len(voters) // 2


@given(st.integers(3, 9), st.sets(st.sampled_from("abcdef123")))
def test_a_healthy_cluster_may_lose_all_but_its_quorum(size: int, hit: set[str]) -> None:
    """The guard forbids no more than it must."""
    seen = cluster(size)
    left = sum(member.id not in hit for member in seen.members if member.role != "learner")
    assert (codes(seen, "".join(hit)) == set()) is (left > size // 2)


@pytest.mark.parametrize(
    ("role", "fits"),
    [("any", "abc"), ("leader", "a"), ("follower", "bc")],
)
def test_the_role_of_a_member(role: MemberRole, fits: str) -> None:
    """A learner has none; while nobody knows who leads, no policy that asks for a role gets one."""

    def able(seen: ClusterHealth) -> str:
        return "".join(member.id for member in seen.members if not role_reasons(role, seen, member))

    assert able(cluster(3)) == fits
    doubt = health(reply("a"), reply("b", leader="b"), reply("c"))
    assert able(doubt) == (fits if role == "any" else "")


# ---- who answers where


def errors(seen: ClusterHealth) -> dict[str, str | None]:
    return {member.id: member.error for member in seen.members if member.error}


def test_silent_members() -> None:
    """A single one is told from the others; of two nobody knows which is which."""
    item = health(reply("a"), "refused", reply("c"))
    assert errors(item) == {"b": "http://10.0.0.2:2379: refused"}
    assert [member.endpoint for member in item.members] == [
        f"http://10.0.0.{number}:2379" for number in (1, 2, 3)
    ]
    both = "http://10.0.0.2:2379: refused; http://10.0.0.3:2379: late"
    assert errors(health(reply("a"), "refused", "late")) == {"b": both, "c": both}


def test_a_member_that_is_not_declared() -> None:
    """Nobody knows how it is."""
    seen = health(reply("a"), reply("b"))
    assert errors(seen) == {"c": "no declared endpoint answers as it"}


def test_a_second_address_of_a_member() -> None:
    """Such as a load balancer."""
    seen = health(*map(reply, "abcc"))
    assert codes(seen) == {Code.ETCD_UNREADABLE}
    assert "4 are declared, and its members list 3" in seen.against[0].detail


@pytest.mark.parametrize("answer", [reply("8"), "refused"])
def test_an_endpoint_that_is_no_member(answer: MemberReply | str) -> None:
    (reason,) = health(*map(reply, "abc"), answer).against
    assert reason.code is Code.ETCD_UNREADABLE
    assert reason.detail.startswith("etcd main: no member answers at http://10.0.0.4:2379")


def test_no_member_answers() -> None:
    """Then there are no members, and each says why."""
    seen = health("refused", "late")
    assert (seen.known, seen.members, seen.leader) == (False, (), None)
    assert [reason.code for reason in seen.against] == [Code.ETCD_UNREADABLE] * 2


def test_members_of_one_name() -> None:
    """Are known by their IDs: nobody forbids to name two alike."""
    listed = (Listed(0xA, "one"), Listed(0xB, "one"), Listed(0xC, "two"))
    seen = health(*(replace(reply(name), listed=listed) for name in "abc"))
    assert [member.key for member in seen.members] == ["a", "b", "two"]
