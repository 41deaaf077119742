"""Stands in for the traffic of a check, which needs real time."""


class SilentMeter:
    """Samples every kill for ever. A test stores the result with ``context.showed``."""

    def begin(self, plan, seconds):
        return None

    def is_sampling(self, intent):
        return True

    def is_watching(self, intent):
        return False
