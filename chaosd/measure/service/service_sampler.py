"""Sample a kill that takes pods away: each Service, and the victim of a single eviction."""

from collections.abc import Iterator

from msgspec.structs import replace

from chaosd.actions import CheckName, facts_of
from chaosd.api_client.api import Api
from chaosd.calls import CallFailed, Unanswered
from chaosd.history.kinds import kind_of_failure
from chaosd.k8s.data import keeps_data
from chaosd.k8s.meta import NODE
from chaosd.kill.measurement_plan import MeasurementPlan, Subject
from chaosd.ledger.ledger import Intent, Verdict
from chaosd.ledger.shown import Moments, Served, ServiceCheck, Shown
from chaosd.measure.client.dial import StartThread
from chaosd.measure.client.wire import SYSTEM_SOCKETS, Sockets
from chaosd.measure.moments import with_listing
from chaosd.measure.results import merge, with_check, with_grace, with_lost_tries
from chaosd.measure.service.baseline import longest_baseline
from chaosd.measure.service.containers import Patchable
from chaosd.measure.service.destination import describe_read_failure
from chaosd.measure.service.hit_container import with_hit
from chaosd.measure.service.kept_serving import Observed, count_lost_at_stop
from chaosd.measure.service.pod_as_written import read_patchable
from chaosd.measure.service.service_samples import ServiceSamples
from chaosd.measure.shutdown.advice import fit_advice
from chaosd.measure.shutdown.crash_samples import CrashSamples
from chaosd.measure.shutdown.failed_hooks import with_failed_sleeps
from chaosd.measure.shutdown.in_flight_samples import InFlightSamples
from chaosd.measure.shutdown.pod_exit_samples import EndSamples
from chaosd.measure.shutdown.stop_and_start_samples import ShutdownSamples
from chaosd.measure.timing import pause_after, to_boot
from chaosd.measure.traffic.victim_errors import HitService


class ServiceSampler:
    """Runs the Service check and, if the plan asks for it, the shutdown probe."""

    def __init__(self, api: Api, plan: MeasurementPlan, sockets: Sockets = SYSTEM_SOCKETS) -> None:
        self._sockets = sockets
        self._api = api
        self._plan = plan
        self._services: list[ServiceSamples] = []
        self._unread: dict[str, str] = {}  # why, by workload
        self._shutdown: ShutdownSamples | None = None
        self._crash: CrashSamples | None = None
        self._end: EndSamples | None = None
        self._in_flight: InFlightSamples | None = None
        self._patchable = Patchable()

    def begin(self, start: StartThread, due: float) -> None:
        """Find each workload's Service, and begin to try it. The kill is ``due`` then."""
        for subject in self._plan.subjects:
            try:
                self._services.append(self._begin_service(subject, start))
            except CallFailed as error:
                if isinstance(error, Unanswered) and len(self._plan.subjects) == 1:
                    raise
                self._unread[str(subject.workload)] = describe_read_failure(
                    "find its Service", error
                )
        if self._plan.victim.container and self._services:
            self._services[0].expect_fault_in(self._plan.victim.container)
            if self._plan.check is CheckName.SERVICE:
                self._crash = CrashSamples(
                    self._services[0], self._plan.victim.container, self._api.clock, start
                )
        if self._plan.shutdown and self._services:
            self._patchable = read_patchable(self._api, self._services[0].pod)
            self._shutdown = ShutdownSamples(self._api, self._services[0], start)
            serving = self._services[0].serving
            worker = serving.shape.application if serving.worker else None
            self._end = EndSamples(self._api, self._services[0].pod, worker=worker)
            self._in_flight = InFlightSamples(
                self._services[0], self._plan, due, self._api.clock, start
            )

    def _begin_service(self, subject: Subject, start: StartThread) -> ServiceSamples:
        victim = self._plan.victim
        node = victim.name if victim.kind == "Node" else None
        return ServiceSamples(
            self._api,
            subject,
            node,
            start,
            connects=self._plan.shutdown,
            sockets=self._sockets,
            longest_baseline=longest_baseline(self._plan),
        )

    def close(self) -> None:
        """Send no more traffic."""
        for service in self._services:
            service.stop()
        if self._shutdown:
            self._shutdown.close()
        if self._crash:
            self._crash.close()
        if self._in_flight:
            self._in_flight.close()

    @property
    def is_ready(self) -> bool:
        """Whether slow requests are in flight, and enough tries have ended."""
        if any(service.awaits_page or service.has_short_baseline for service in self._services):
            return False
        return self._in_flight is None or self._in_flight.is_ready

    @property
    def needs_baseline(self) -> bool:
        """Whether any traffic is being sent."""
        connects = self._shutdown is not None and not self._shutdown.blind
        return connects or any(service.is_dialing for service in self._services)

    @property
    def baseline_error(self) -> str | None:
        """Which page of a victim mostly fails, if any. It is only asked before the kill."""
        for service in self._services:
            if not service.subject.is_bystander and (error := service.page_error):
                is_on_node = self._plan.victim.kind == NODE
                return f"{service.subject.workload}: {error}" if is_on_node else error
        return None

    @property
    def pause(self) -> float:
        """Seconds until the next sample."""
        clock = self._api.clock
        pauses = [pause_after(clock, service.last_kill) for service in self._services]
        if any(service.is_dialing for service in self._services):
            return pause_after(clock, None)
        return min(pauses, default=pause_after(clock, None))

    def take_samples(self, *, baseline: bool) -> None:
        """Take one round of the samples that are still needed."""
        shutdown = self._shutdown if self._shutdown and not self._shutdown.done else None
        if shutdown:
            shutdown.connect()
        services = [service for service in self._services if shutdown or not service.done]
        for service in services:
            if baseline:
                service.give_up_if_failing()
            if (snapshot := service.take_snapshot()) and shutdown:
                shutdown.record_snapshot(snapshot, service.endpoints)
        # One in each round: all those of a drain at once would leave gaps between the snapshots.
        first = min(services, key=lambda service: service.recheck_due, default=None)
        if first and first.recheck_due <= self._api.clock.boot():
            first.destination.recheck()

    def follow(self, intent: Intent) -> bool:
        """Record what the intent has done so far, and return whether the measurement is done."""
        for service in self._services:
            if not service.done:
                service.follow(intent)
        if intent.placebo:  # it ends by itself, and is recorded only if its check fails
            return any(check.served is Served.NO for check in self.evaluate(intent).checks.values())
        done = intent.result is not None and all(service.done for service in self._services)
        if self._shutdown is None or self._end is None:
            return done
        service = self._services[0]
        if (kill := service.last_kill) is None:
            return done
        self._shutdown.record_kill(kill)
        if self._in_flight:
            self._in_flight.record_kill(kill.sent_at)
        if intent.verdict is Verdict.INCONCLUSIVE:
            return done  # a command now waits only briefly for an earlier failure
        if (grace := _full_grace(service, intent)) is not None:
            self._end.read(kill, grace)
            done = done and self._end.done
        return done and self._shutdown.done

    def evaluate(self, intent: Intent) -> Shown:
        """Evaluate all samples of the kill."""
        unread = {name: why for name, why in self._unread.items() if name in intent.struck}
        shown = Shown(checks={name: ServiceCheck(why=why) for name, why in unread.items()})
        shown = self._add_checks(shown, intent)
        if shown.checks:
            shown = self._with_hit(shown, intent)
        if kind_of_failure(intent).costs_an_outage:
            return replace(shown, checks={}, outage=shown.checks.get(intent.workload))
        return shown

    def _with_hit(self, shown: Shown, intent: Intent) -> Shown:
        container = self._plan.victim.container or None
        for service in self._services:
            if str(service.subject.workload) == intent.workload:
                is_named = service.subject.is_container_named
                return with_hit(shown, service.pod, service.serving, container, is_named=is_named)
        return shown

    def _add_checks(self, shown: Shown, intent: Intent) -> Shown:
        """Add the results of each workload that has lost a pod."""
        costs_an_outage = kind_of_failure(intent).costs_an_outage
        for service in self._services:
            if (observed := service.observed()) is None:
                continue
            name = str(service.subject.workload)
            grace = None if observed.is_crash else intent.grace_period_seconds
            check = with_grace(service.check(observed), service.serving, grace)
            gap = None
            if name != intent.workload:
                revision = service.subject.revision
                check = replace(check, setup=revision.setup, stable_setup=revision.stable_setup)
            elif observed.is_crash and self._crash and not costs_an_outage:
                shown = self._crash.evaluate(observed)
            elif not observed.is_crash and not costs_an_outage:
                shown = self._evaluate_pods(service, intent, observed)
                has_failed = check.failed and not service.why_sibling_suspect
                if has_failed and not service.serving.is_cut_short(grace):
                    shown = with_lost_tries(shown, service.serving, count_lost_at_stop(observed))
                shown = self._fit_advice(shown, service)
                if self._end and (exited := self._end.worker_exit):
                    check = replace(check, worker=exited.worker)
                if self._shutdown:
                    gap = self._shutdown.describe_gap(intent, observed.kills[0])
            was_interrupted = bool(
                service.destination.why_unread or service.destination.why_diverted
            )
            shown = with_check(shown, name, check, gap, was_interrupted=was_interrupted)
        return shown

    def moments(self, intent: Intent, shown: Shown) -> dict[str, Moments]:
        """When the samples behind ``shown`` saw what, by workload."""
        began = to_boot(self._api.clock, intent.reserved_at)
        by_workload = {}
        for service in self._services:
            name = str(service.subject.workload)
            check = shown.outage or shown.checks.get(name)
            observed = service.observed()
            if check is None or observed is None or intent.placebo:
                continue
            moments = service.moments(observed, check, began)
            if name == intent.workload:
                moments = with_listing(moments, observed, began)
            if self._shutdown:
                moments = self._shutdown.add_moments(moments, began)
            if self._end and self._end.ended is not None:
                moments = replace(moments, ended=round(observed.sent + self._end.ended - began, 1))
            by_workload[name] = moments
        return by_workload

    def _evaluate_pods(self, service: ServiceSamples, intent: Intent, observed: Observed) -> Shown:
        """Evaluate the victim and its successor, if they were followed."""
        if self._shutdown is None or self._end is None or self._in_flight is None:
            return Shown()
        self._shutdown.allow_for_noise(has_slow_tail=service.has_slow_tail(observed))
        shown = self._shutdown.evaluate(intent, observed.kills[0])
        if (grace := _full_grace(service, intent)) is None:
            return shown
        ending = self._end.evaluate(grace, self._shutdown.closed_container(grace))
        return merge(merge(shown, self._in_flight.evaluate()), ending)

    def _fit_advice(self, shown: Shown, service: ServiceSamples) -> Shown:
        request = self._shutdown.failed_request if self._shutdown else None
        has_data = keeps_data(service.subject.workload, [service.pod])
        patchable = self._patchable
        if self._shutdown and self._end:
            closed_before = self._shutdown.closed_container
            patchable = with_failed_sleeps(patchable, service.pod, self._end.ended, closed_before)
        return fit_advice(
            shown,
            service.pod,
            service.serving,
            request,
            keeps_data=has_data,
            patchable=patchable,
        )

    def hit_services(self, intent: Intent) -> Iterator[HitService]:
        """Yield the Services whose real traffic shows something about this kill."""
        for service in self._services:
            observed = service.observed()
            name = service.serving.service
            if intent.placebo or not (observed and name) or service.destination.why_diverted:
                continue
            if facts_of(intent.action).keeps_pod or _full_grace(service, intent) is not None:
                subject, ports = service.subject, service.port_names
                yield HitService(
                    subject.workload, name, observed.sent, ports, service.emptied, subject.replicas
                )


def _full_grace(service: ServiceSamples, intent: Intent) -> float | None:
    """The victim's seconds to stop; None if the policy gave it fewer than it gets in a deploy."""
    grace = intent.grace_period_seconds
    return None if service.serving.is_cut_short(grace) else grace or service.serving.grace_seconds
