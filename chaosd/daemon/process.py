"""The running daemon: starts each loop on its own thread, and stops them in order."""

from collections.abc import Callable, Mapping
from datetime import datetime
from functools import partial
from threading import Lock, Thread

from chaosd.daemon.config_lag import LagWatch
from chaosd.daemon.etcd_watch import EtcdWatch
from chaosd.daemon.failure_watch import FailureWatch
from chaosd.daemon.features import add_evidence, add_measuring, add_messages, add_page
from chaosd.daemon.loop import Loop
from chaosd.daemon.preflight import Preflight
from chaosd.daemon.rate_surveys import RunInBackground, run_now
from chaosd.daemon.scheduler import Timetable
from chaosd.daemon.surveyor import Surveyor
from chaosd.daemon.web import Answers
from chaosd.daemon.wiring import Connection, build_context, daemon_event_template, run_in_background
from chaosd.http_server import HttpServer
from chaosd.interfaces import Settings
from chaosd.kill.context import Context
from chaosd.kill.lead import Lead
from chaosd.kill.observer import Observer
from chaosd.kill.reload import Reload
from chaosd.kill.state import NOT_READ
from chaosd.outputs.logs.reporter import Reporter
from chaosd.outputs.metrics.metrics import Metrics
from chaosd.outputs.status import current_status
from chaosd.probes.ask import ProbeChecker, ProbeWatch
from chaosd.review.follow_up import FollowUp
from chaosd.risks.night import NightlyScanner
from chaosd.risks.status_recorder import StatusRecorder

GRACE = 20.0
"""Real seconds that stopping may take. A pod has 30 by default (terminationGracePeriodSeconds)."""
_STANDBY_GRACE = 2.0
"""The same for a standby, which has nothing to settle and no lease to release."""
_REVIEW_GRACE = 1.0
SURVEY = "survey"
"""The watcher whose step grows with the cluster, and so may take any time."""


class Process:
    """One daemon.

    ``steps`` are its periodic tasks. Each returns the time of its next call, and is called by a
    Loop or by a simulation. ``watchers`` are periodic tasks that take nothing down, so ``stop``
    doesn't wait for them. ``grace`` is how many real seconds ``stop`` may take. The planner's
    surveys run ``in_background``.
    """

    def __init__(
        self,
        context: Context,
        connection: Connection,
        grace: float = GRACE,
        watchers: Mapping[str, Callable[[], datetime]] = frozendict(),
        in_background: RunInBackground = run_now,
    ) -> None:
        self.context = context
        self._connection = connection
        self._grace = grace
        self.lead = Lead(context)
        self.timetable = Timetable(context, connection.clock, in_background)
        self.steps: Mapping[str, Callable[[], datetime]] = {
            "reload": Reload(context, daemon_event_template(connection)).step,
            "lead": self.lead.step,
            "observe": partial(self._observe, Observer(context)),
            "review": FollowUp(context).step,
            "plan": self.timetable.plan,
        }
        self._loops = self._make_loops(self.steps)
        self._review_loop = next(loop for loop in self._loops if loop.name == "review")
        self._watchers = self._make_loops(watchers)
        self.http: list[HttpServer] = []
        """Its HTTP servers, which keep answering until it has stopped."""
        self._started = False

    def _make_loops(self, steps: Mapping[str, Callable[[], datetime]]) -> list[Loop]:
        clock = self._connection.clock
        return [
            Loop(name, step, clock, self.context.report, may_be_slow=name == SURVEY)
            for name, step in steps.items()
        ]

    def _observe(self, observer: Observer) -> datetime:
        try:
            return observer.step()
        finally:  # it has just read the ledger
            self._review_loop.wake()
            self.timetable.take_requests()

    def start(self) -> None:
        """Start every thread; the configuration must have been loaded."""
        self.timetable.start()
        for loop in (*self._loops, *self._watchers):
            loop.start()
        self._started = True  # last, because /healthz is already answering

    def answers(self, metrics: Metrics) -> Answers:
        """Collect what the HTTP servers need to answer requests."""
        web = add_page(self.context, self._connection)
        return Answers(metrics.render, self.unhealthy, self.unready, web)

    def stop_serving(self) -> None:
        for server in self.http:
            server.stop(2.5)

    def stop(self) -> bool:
        """Start no new attempt, settle the current one, and release the lease.

        Returns whether everything ended within the grace period. An action that hangs is in the
        ledger, and the next leader settles it.
        """
        context = self.context
        report = self.context.report
        context.work.stopping = True
        report.noted("stopping")
        for loop in self._watchers:
            loop.stop()
        stopper = Thread(target=self._stop_in_order, name="chaosd-stop", daemon=True)
        stopper.start()
        is_busy = context.leader.entry is not None or context.work.executing
        stopper.join(self._grace if is_busy else min(self._grace, _STANDBY_GRACE))
        self.stop_serving()
        if not stopper.is_alive():
            report.noted("stopped")
            return True
        for loop in self._loops:
            loop.stop()
        context.leader.entry = None  # whatever hangs must not go on to kill
        unsettled = {key for key, intent in context.open_intents().items() if intent.unsettled}
        report.noted(
            "stopped waiting for what hangs: whoever leads next settles what is open",
            leftOpen=sorted(context.work.executing | unsettled),
        )
        return False

    def _stop_in_order(self) -> None:
        self.timetable.stop()
        # Only now: the lease had to be renewed until the current attempt had ended.
        for loop in self._loops:
            loop.stop()
        for loop in self._loops:
            # The next leader repeats what the review leaves undone, and needs the Lease for undos.
            loop.join(_REVIEW_GRACE if loop is self._review_loop else None)
        self.lead.release()

    def unhealthy(self) -> tuple[str, ...]:
        """List what is broken in this process. Empty before it starts and while it stops."""
        if self.context.stopping or not self._started:
            return ()
        loops = (*self._loops, *self._watchers)
        problems = [f"loop {loop.name} is stuck" for loop in loops if not loop.healthy()]
        if not self.timetable.running:
            problems.append("the scheduler is not running")
        return tuple(problems)

    def unready(self) -> tuple[str, ...]:
        """List why this process can't do its work yet."""
        context = self.context
        problems = [f"the configuration is invalid: {text}" for text in context.loaded.problems]
        problems += [str(reason) for reason in context.preflight.missing_permissions]
        if context.store.uid is None and context.observer.ledger_error == NOT_READ:
            problems.append("the lease has not been read yet, or names no ledger")
        elif context.current is None:
            problems.append(context.observer.ledger_error)
        return tuple(problems)


def make_process(
    connection: Connection,
    settings: Settings,
    reporter: Reporter,
    metrics: Metrics,
    holder: str,
    *,
    sandbox: bool = False,
) -> Process:
    """Build a daemon on a connection.

    In a ``sandbox`` there are no probes, because no Prometheus knows that cluster, and no nightly
    risk scan.
    """
    context = build_context(connection, settings, reporter, holder)
    metrics.record_status(current_status(context))
    metrics.observed(context)
    api = connection.api
    namespace = connection.namespace
    night = NightlyScanner(context, api, namespace, connection.where().server)
    large_read = Lock()  # in a large cluster, two at once may not fit into memory
    watchers: dict[str, Callable[[], datetime]] = {
        "preflight": Preflight(connection, context).step,
        SURVEY: Surveyor(connection, context).step,
        "etcd": EtcdWatch(context, connection.etcd, connection.backups, run_in_background).step,
        "aftermath": add_measuring(context, connection, sandbox=sandbox),
        "messages": add_messages(context, connection, night),
        "evidence": partial(_in_turn, large_read, add_evidence(context, connection, metrics)),
        "failures": FailureWatch(context, api, metrics).step,
    }
    if sandbox:
        context.probes.answers = None
    else:
        watchers["configmap"] = LagWatch(context).step
        watchers["risks"] = partial(_in_turn, large_read, night.step)
        recorder = StatusRecorder(context, api, namespace)
        watchers["statuses"] = partial(_in_turn, large_read, recorder.step)
        checker = ProbeChecker(now=context.clock.now)
        watchers["probes"] = ProbeWatch(context, checker, run_in_background).step
    return Process(context, connection, watchers=watchers, in_background=run_in_background)


def _in_turn(lock: Lock, step: Callable[[], datetime]) -> datetime:
    with lock:
        return step()
