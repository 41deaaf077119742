"""What a kill's page says of fixes: those that it confirmed, and those that were made after it."""

from collections.abc import Mapping

from msgspec import Struct

from chaosd.evidence.fixes.fix_list import Fix, name_problem
from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.fleet.standing import Standing
from chaosd.ledger.shown import weakness_key
from chaosd.outputs.pages.recent import describe_fixed
from chaosd.outputs.pages.story import Story


class FixNews(Struct, frozen=True):
    """A fix is in, or may be. ``retest`` is the id of the kill that has confirmed it, if any."""

    sentence: str
    retest: str | None = None


class Sequel(Struct, frozen=True):
    """``confirmed`` are sentences about earlier problems. ``fixes`` are about this kill's own."""

    confirmed: list[str]
    fixes: dict[Fix, FixNews]

    @classmethod
    def of(cls, story: Story, progress: Mapping[str, Progress]) -> Sequel:
        """Compare a kill with the ``progress`` of each of its workloads until now."""
        confirmed = [
            describe_fixed(fixed, workload)
            for workload, of_workload in progress.items()
            for fixed in of_workload.fixed
            if fixed.kill == story.id
        ]
        # What a caller must change doesn't show in the progress of the victim.
        own = (fix for fix in story.fixes if fix.workload in progress and not fix.caller)
        fixes = {
            fix: news for fix in own if (news := _find_news(fix, story, progress[fix.workload]))
        }
        return cls(confirmed, fixes)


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
