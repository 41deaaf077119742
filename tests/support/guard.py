"""A guard that objects to nothing, for tests whose guards object to something."""

from datetime import datetime

from chaosd.config.model import Configuration
from chaosd.ledger.ledger import Intent
from chaosd.victims.etcd.guard import Guarded, MemberGuard
from chaosd.victims.target import Impact, Recovery


class Silent(MemberGuard):
    """Nothing speaks against any impact, and nothing is held."""

    def object_to(self, configuration: Configuration, impact: Impact, now: datetime) -> Guarded:
        """No reason."""
        return Guarded()

    def healed(
        self, configuration: Configuration | None, intent: Intent, now: datetime
    ) -> Recovery | None:
        """It holds nothing."""
        return None
