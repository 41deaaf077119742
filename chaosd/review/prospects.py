"""Count what a policy can expect to kill, for ``plan``, ``check --cluster`` and the first log."""

from collections.abc import Iterator, Mapping

from msgspec import Struct
from msgspec.structs import replace

from chaosd.kill.survey import ReadCandidates, Surveyed, survey
from chaosd.reasons import Reasons, is_in_flux, is_lasting
from chaosd.review.preview import Previewed
from chaosd.victims.target import Candidate, Scope, Target


class Prospects(Struct, frozen=True):
    """A policy's survey, whose ``selected`` and ``rates`` leave out the ``refused``."""

    surveyed: Surveyed
    refused: Mapping[str, Reasons]
    """The candidates that each attempt will refuse."""
    unchecked: int
    """How many count as eligible, although they were not examined."""
    in_flux: int
    """How many more are expected to become eligible, but can't be examined while they change."""


def count_prospects(scope: Scope, target: Target, read: ReadCandidates) -> Prospects:
    """Count a policy's candidates as ``read`` yields them. Raises CallFailed."""
    refused: dict[str, Reasons] = {}
    possible, unchecked, in_flux = set[str](), set[str](), set[str]()

    def read_and_note(scope: Scope, target: Target) -> Iterator[Candidate]:
        for candidate in read(scope, target):
            if is_lasting(candidate.reasons):
                refused[candidate.key] = candidate.reasons
            else:
                possible.add(candidate.key)
                if is_in_flux(candidate.reasons):
                    in_flux.add(candidate.key)
            is_confirmed = isinstance(candidate, Previewed) and not candidate.examined.reasons
            if not (candidate.reasons or is_confirmed):
                unchecked.add(candidate.key)
            yield candidate

    surveyed = survey(scope, target, read_and_note)
    rates = tuple(rate for rate in surveyed.rates if rate.workload not in refused)
    selected = min(surveyed.selected, len(possible))
    surveyed = replace(surveyed, selected=selected, rates=rates)
    return Prospects(surveyed, refused, len(unchecked), len(in_flux))
