"""Builds the timeline rows of a freeze, to show how long Kubernetes took to notice the hang.

A *freeze* suspends a pod's container, as if it hung, and then *thaws* it. The readiness probe
should soon take that pod out of its Service. The kill's web page draws these rows from the stored
times. For example: "Left its Service" by 24 s, and "Freeze ended" at about 45 s.

The other rows, such as failed test requests, are those of any kill of a pod. They are inherited
from ``ServiceRows``, which also holds the kill's record, and its times in seconds since it began.
"""

from collections.abc import Iterator
from typing import override

from chaosd.evidence.service_figures import describe_frozen_pod, in_seconds
from chaosd.evidence.timeline.context import NOT_RECORDED
from chaosd.evidence.timeline.rows import (
    Entry,
    Mark,
    Row,
    Shape,
    Tone,
    Unmeasured,
    by_time,
    mark_moment,
    whole_seconds,
)
from chaosd.evidence.timeline.service import ServiceRows
from chaosd.text import as_sentence


class FreezeRows(ServiceRows):
    """The Service check's rows, plus whether the frozen pod left its Service, and its thaw."""

    @override
    def _build_left_service_entry(self) -> Entry:
        """Show when the frozen pod left its Service, or that it never did."""
        frozen = self._shown.freeze
        # Nothing was stored of the frozen pod, so there is nothing to add to the usual row.
        if frozen is None:
            return super()._build_left_service_entry()
        left = self._moments.left
        label = "Left its Service"
        tone = Tone.BAD if frozen.stayed else Tone.NEUTRAL
        note = describe_frozen_pod(frozen)
        if frozen.callers_failed:  # the seconds for which test requests failed
            failed = f"test requests failed for {in_seconds(frozen.callers_failed)}"
            note = f"{failed} (the limit is {frozen.tolerance:g} s), and {note}"
        note = as_sentence(note)
        if left is not None:
            return Row("left", label, by_time(left), mark_moment(left), tone, note)
        when = "never" if frozen.stayed else "no time recorded"
        return Row("left", label, when, (), tone, note)

    @override
    def _build_comeback_entries(self) -> Iterator[Entry]:
        """Show the end of the freeze, before the pod's return to its Service."""
        yield self._build_thaw_entry()
        yield from super()._build_comeback_entries()

    def _build_thaw_entry(self) -> Entry:
        """Show when the freeze ended, by a thaw or because the container was restarted."""
        undone = self._kill.times.undone if self._kill.times else None
        if undone is None:
            why = "it may still be frozen" if self._kill.times else NOT_RECORDED
            return Unmeasured("the end of the freeze", why)
        is_restarted = self._shown.freeze is not None and self._shown.freeze.restarted
        label = "Restarted while frozen" if is_restarted else "Freeze ended"
        when = f"about {whole_seconds(undone)}"
        return Row("thaw", label, when, (Mark(Shape.SIGNAL, undone, undone),))
