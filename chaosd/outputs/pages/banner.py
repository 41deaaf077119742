"""The first line of the status: whether anything can be killed now."""

from collections.abc import Sequence

from chaosd.kill.survey import is_idle
from chaosd.outputs.status import PolicyNow, State, Status
from chaosd.text import several
from chaosd.victims.kinds import kind_of


def tone(status: Status) -> str:
    """Choose the colour of the banner. The headline says the same in words.

    It is ``trouble`` while something is wrong or unknown, ``live`` while something may be killed,
    and otherwise ``calm``.
    """
    is_unknown = status.can_kill is None or not status.leader
    is_harmed = status.unrecovered or status.data_lost
    if is_harmed or status.problems or status.ledger_problem or is_unknown:
        return "trouble"
    return "live" if status.can_kill or _count_in_progress(status) else "calm"


def headline(status: Status) -> str:
    """Say in one sentence whether anything can be killed now."""
    if status.can_kill is None:
        return "Unknown whether anything can be killed now"
    if not status.can_kill:
        in_progress = _count_in_progress(status)
        if in_progress:
            return f"Nothing new can be killed now, {several(in_progress, 'action')} under way"
        return "Nothing can be killed now"
    able = [policy for policy in status.policies if policy.able]
    if all(policy.no_victim for policy in able) and (no_victim := able[0].no_victim):
        return f"{_who_can_be_killed(able)}, but {no_victim.summary}"
    # One that only waits for a cooldown may find a victim at its next attempt.
    busy = [it for it in able if not (it.surveyed_at and is_idle(it.candidates))]
    return _who_can_be_killed(busy)


def _who_can_be_killed(policies: Sequence[PolicyNow]) -> str:
    victims = " and ".join(dict.fromkeys(kind_of(policy.target).victims for policy in policies))
    names = ", ".join(policy.name for policy in policies[:3])
    more = f" and {len(policies) - 3} more" if len(policies) > 3 else ""
    noun = "policy" if len(policies) == 1 else "policies"
    return f"{victims[0].upper()}{victims[1:]} can be killed now, by {noun} {names}{more}"


def _count_in_progress(status: Status) -> int:
    """Count the actions that may still take something down, such as unfinished drains."""
    return sum(kill.state in (State.STRIKING, State.UNDER_WAY) for kill in status.open_intents)
