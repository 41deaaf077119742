"""What a kill's page says of fixes: those that it confirmed, and those that were made after it."""

from collections.abc import Mapping

from msgspec import Struct, field

from chaosd.evidence.fixes.fix_list import Fix, name_problem
from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.fleet.standing import Standing
from chaosd.evidence.stuck_callers import StuckCallers
from chaosd.ledger.shown import weakness_key
from chaosd.outputs.pages.recent import describe_fixed
from chaosd.outputs.pages.story import Story


class FixNews(Struct, frozen=True):
    """A fix is in, or may be. ``retest`` is the id of the kill that has confirmed it, if any."""

    sentence: str
    retest: str | None = None


class FollowUp(Struct, frozen=True):
    """What has become of a kill's workloads until now, and of the callers that stayed on them."""

    progress: Mapping[str, Progress] = {}
    stuck: StuckCallers = field(default_factory=StuckCallers)


class Sequel(Struct, frozen=True):
    """``confirmed`` are sentences about earlier problems. ``fixes`` are about this kill's own."""

    confirmed: list[str]
    fixes: dict[Fix, FixNews]

    @classmethod
    def of(cls, story: Story, since: FollowUp) -> Sequel:
        """Compare a kill with what has happened since."""
        confirmed = [
            describe_fixed(fixed, workload)
            for workload, progress in since.progress.items()
            for fixed in progress.fixed
            if fixed.kill == story.id
        ]
        fixes: dict[Fix, FixNews | None] = {}
        for fix in story.fixes:
            if fix.caller:
                fixes[fix] = _find_news_of_caller(fix, since.stuck)
            elif fix.workload in since.progress:
                fixes[fix] = _find_news(fix, story, since.progress[fix.workload])
        return cls(confirmed, {fix: news for fix, news in fixes.items() if news})


def _find_news_of_caller(fix: Fix, stuck: StuckCallers) -> FixNews | None:
    """Say whether a later freeze has shown that a stuck caller lets go; None if none has."""
    for stay in stuck.at_backend(fix.workload, Standing.FIXED):
        if stay.caller == fix.caller and stay.confirmed_by:
            sentence = f"The fix is in: {stay.caller} disconnected in time in a later freeze."
            return FixNews(sentence, stay.confirmed_by.id)
    return None


def _find_news(fix: Fix, story: Story, progress: Progress) -> FixNews | None:
    """Say what has become of one of a kill's problems; None if it still needs the fix."""
    kill = story.kill
    if kill is None:
        return None
    standing = progress.standing_of_weakness(weakness_key(fix.code, kill.dependency))
    if standing is Standing.ABSENT:  # the weakness isn't about a dependency
        standing = progress.standing_of_weakness(fix.code)
    if standing is Standing.ABSENT:  # it is a failure that no weakness explains
        standing = progress.standing_of_failure(kill.kind_for(fix.workload), kill.dependency)
    problem = f"“{name_problem(fix.code)}” in {fix.workload}"
    if standing is Standing.MAY_BE_CHANCE:
        return FixNews(f"{problem} may be chance. Only a retest can show whether it needs a fix.")
    if standing is Standing.UNCONFIRMED:
        return FixNews(
            f"The setup has changed since. Only a retest can show whether that fixed {problem}."
        )
    retests = (it.kill for it in progress.fixed if it.code == fix.code and it.at > story.at)
    if standing is Standing.FIXED and (retest := next(retests, None)):
        return FixNews(f"The fix is in: a later kill no longer found {problem}.", retest)
    return None
