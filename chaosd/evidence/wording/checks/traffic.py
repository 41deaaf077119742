"""The sentences on errors that a gateway or mesh counted in real traffic during a kill.

chaosd's own test requests can pass while users get errors. So it also reads the counters of
gateways and meshes from Prometheus, and ``RealTrafficCheck`` can fail the kill by them, or leave it
without a result. These classes word that check, and the one for other Services' errors.

For example: "Traefik counted 37 errors in 1,100 requests from real users".
"""

from collections.abc import Iterator
from typing import override

from chaosd.evidence.cascades import list_unexplained
from chaosd.evidence.checks.additional import Effect
from chaosd.evidence.checks.other_services import OtherServicesCheck
from chaosd.evidence.checks.real_traffic import RealTrafficCheck
from chaosd.evidence.fixes.real_traffic import describe_other_services
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry
from chaosd.evidence.wording.checks.base import AdditionalWording


class RealTrafficWording(AdditionalWording[RealTrafficCheck]):
    """The words for errors in real traffic."""

    covers_main = False  # a result still says what the test requests saw

    @override
    def cost(self, *, in_full: bool = False) -> str:
        """Give the check's own clause, which has the counts. The long form is the same."""
        main = self.check.main
        # A workload with data may have an outage that its witness (the owner's test client)
        # tolerates. Real requests fail during it too.
        if self.check.is_excused_by(main.shown.witnesses.get(main.workload)):
            return "real traffic had errors, which the outage may explain"
        return self.check.result.why

    @property
    @override
    def has_whole_cost(self) -> bool:
        """Whether the errors failed the kill, so that a result omits the Service's figures."""
        return self.check.result.effect is Effect.FAILS

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        """Add no row to the timeline on the kill's page: scrapes are too far apart."""
        return iter(())

    @property
    @override
    def step_to_measure(self) -> str:
        """What to do if the errors leave the kill without a result."""
        return "read the log of your gateway or mesh for that time, before you repeat the test"


class OtherServicesWording(AdditionalWording[OtherServicesCheck]):
    """The words for errors that the users of other Services got."""

    covers_main = False  # a result still says what the test requests saw

    @override
    def cost(self, *, in_full: bool = False) -> str:
        """Say whose users got errors, and what that shows."""
        main, others = self.check.main, self.check.others
        # The long form goes into the report's metrics, which must not name a bystander.
        falls = () if in_full else list_unexplained(main.shown)
        errors = describe_other_services(others, [hurt.workload for hurt in falls if hurt.errors])
        if others.repeats:
            return errors
        stall = ": most Services failed, as when a gateway stalls" if others.is_widespread else ""
        return f"{errors}, which may be chance{stall}"

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        """Add no row to the timeline on the kill's page, which has one for each bystander."""
        return iter(())
