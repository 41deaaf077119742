"""Reload the configuration file, and report what changed."""

from datetime import datetime

from msgspec.structs import replace

from chaosd.calls import CallFailed
from chaosd.interfaces import KubeEvent, Loaded
from chaosd.kill.context import Context

RELOAD_EVERY_SECONDS = 2.0


class Reload:
    """The actor that reloads the configuration file, and reports changes.

    ``about`` names the object that gets the Events: the pod, or the ledger.
    """

    def __init__(self, context: Context, about: KubeEvent) -> None:
        self._context = context
        self._about = about
        # A file that is invalid from the start is reported too.
        self._noted = Loaded(None) if context.loaded.problems else context.loaded
        self._event: KubeEvent | None = None

    def step(self) -> datetime:
        """Read the file if it changed. Returns when to check again."""
        context = self._context
        before = self._noted
        after = self._noted = context.reload()
        if after.fingerprint != before.fingerprint or after.problems != before.problems:
            self._event = self._note(after)
        if self._event is not None:
            try:
                context.make_event(self._event)
                self._event = None
            except CallFailed as error:
                context.report.failed("make an Event about the configuration", error)
        return context.after(RELOAD_EVERY_SECONDS)

    def _note(self, loaded: Loaded) -> KubeEvent:
        report = self._context.report
        at = self._context.clock.now()
        problems = loaded.problems
        reason = "ConfigurationLoaded"
        message = "it is valid"
        if problems:
            reason = "ConfigurationInvalid"
            message = f"nothing is killed until it is valid: {'; '.join(problems)}"
            event = "the configuration is invalid: nothing new is killed"
            report.noted(event, problems=list(problems))
        else:
            report.noted("loaded the configuration", fingerprint=loaded.fingerprint[:12])
        return replace(
            self._about,
            name=f"chaosd-configuration-{loaded.fingerprint[:12]}-{int(at.timestamp())}",
            reason=reason,
            message=f"chaosd's configuration: {message[:1000]}",
            at=at,
            warning=bool(problems),
        )
