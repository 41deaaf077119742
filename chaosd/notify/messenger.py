"""The thread that sends messages while this process is the leader."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import datetime
from functools import partial

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.cluster import ClusterClient
from chaosd.api_client.documents import MESSAGES_NAME, HistoryDocument
from chaosd.calls import CallFailed, Conflict
from chaosd.config.model import Configuration
from chaosd.history.store import write_document
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.context import Context
from chaosd.ledger.ledger import Halt, Ledger
from chaosd.ledger.store import Document
from chaosd.notify.cascades import RecentCascades
from chaosd.notify.earlier_kills import EarlierKills
from chaosd.notify.notifications import (
    HALTED,
    Message,
    Notification,
    SentLog,
    Situation,
    compose_messages,
    pending_notifications,
)
from chaosd.notify.send import PLATFORM, file_name, read_addresses, send
from chaosd.notify.witnesses import WitnessRoll
from chaosd.risks.blockers.record import Blocker
from chaosd.risks.next_tests import Inquiry, prepare_previews, read_next_test
from chaosd.risks.read_owner import read_owner

_STEP_SECONDS = 20.0
_RETRY_SECONDS = 600.0
_MAX_NEXT_TESTS = 5
_INQUIRY = Inquiry(seconds=5.0)
"""A failure's message must not wait long for that."""


class Messenger:
    """Sends new notifications to the recipients whose addresses are mounted.

    What was sent is stored in a ConfigMap, so that the next leader doesn't send it again.
    ``namespace`` is chaosd's own. ``blockers`` returns the upgrade blockers of the nightly scan.
    """

    def __init__(
        self,
        context: Context,
        api: Api,
        namespace: str,
        blockers: Callable[[], Sequence[Blocker]],
    ) -> None:
        self._context = context
        self._document = HistoryDocument(api, namespace, MESSAGES_NAME)
        self._namespace = namespace
        self._api = api
        self._reads = ClusterClient(api)
        self._blockers = blockers
        self._cascades = RecentCascades(context.history)
        self._earlier_kills = EarlierKills(context.history)
        self._witnesses = WitnessRoll(context)
        self._stored: Document | None = None
        self._sent: SentLog | None = None
        self._saved: SentLog | None = None  # what the ConfigMap holds
        # By recipient and `has_failure`, so that a routine message's retry delays no failure.
        self._not_before: dict[tuple[str, bool], float] = {}  # on the boot clock
        self._owners: dict[str, str] = {}  # of workloads with pending notifications

    def step(self) -> datetime:
        """Send what is pending, and return when to run again."""
        context = self._context
        configuration = self._context.loaded.configuration
        current = context.current
        if configuration is None or current is None or not context.leading or context.clock.doubt():
            self._sent = None  # another process may send something meanwhile
            if not context.leading:
                self._witnesses.forget()
            return context.after(_STEP_SECONDS)
        if addresses := read_addresses(configuration.messages.addresses):
            try:
                self._send_all(configuration, current.ledger, addresses)
            except Conflict:
                self._sent = None  # another process was leader: read what it sent first
            except CallFailed as error:
                context.report.failed("send messages", error)
            self._witnesses.refresh(configuration)  # last, because slow witnesses take a while
        return context.after(_STEP_SECONDS)

    def _send_all(
        self, configuration: Configuration, ledger: Ledger, addresses: Mapping[str, Sequence[str]]
    ) -> None:
        context = self._context
        now = self._context.clock.now()
        sent = self._sync_sent_log()
        situation = Situation(
            now=now,
            ledger=ledger,
            halts={} if configuration.dry_run else self._halts(ledger, now),
            blockers=self._blockers(),
            zone=configuration.windows.zone,
            kills=configuration.messages.kills,
            max_unrecovered=configuration.limits.unrecovered,
            cascades=self._cascades.weaknesses(ledger, now),
            page_url=configuration.page_url,
            namespace=self._namespace,
            witnesses=self._witnesses.roll,
            earlier_kills=partial(self._earlier_kills.read, ledger),
        )
        pending = [
            (notification, self._owner(notification, configuration))
            for notification in pending_notifications(situation, sent)
        ]
        self._owners = {notification.workload: owner for notification, owner in pending}
        for message in compose_messages(pending, sent, addresses, now):
            boot = context.clock.boot()
            queue = message.to, message.has_failure
            if not context.leading or boot < self._not_before.get(queue, boot):
                continue
            text = "\n\n".join(
                (message.text, *self._tell_next_tests(message, configuration, ledger))
            )
            if self._deliver(
                replace(message, text=text), addresses[message.to], configuration.cluster
            ):
                sent = sent.plus(message, now)
                self._sent = sent
                self._sync_sent_log()
            else:
                self._not_before[queue] = boot + _RETRY_SECONDS

    def _tell_next_tests(
        self, message: Message, configuration: Configuration, ledger: Ledger
    ) -> Iterator[str]:
        """Say of each workload that failed whether chaosd will test it again, if that is known."""
        failed = dict.fromkeys(it.workload for it in message.notifications if it.is_failure)
        keys = [WorkloadKey.parse(name) for name in failed if name]
        keys = [key for key in keys if key.namespace][:_MAX_NEXT_TESTS]
        api = self._api.for_one_question(_INQUIRY.seconds)
        history = self._context.history
        preview_of = prepare_previews(api, history, ledger, configuration, keys, _INQUIRY)
        for key in keys:
            next_test = read_next_test(api, ledger, configuration, key, preview_of)
            if next_test.answer != "unknown":
                yield "\n".join((f"About {key}:", *next_test.sentences))

    def _sync_sent_log(self) -> SentLog:
        """Load the log of sent notifications, or save it if it has changed; raises CallFailed.

        Nothing more may be sent until this has succeeded.
        """
        if self._sent is None:
            self._stored = self._document.read()
            self._sent = SentLog.read(self._stored.text) if self._stored else SentLog()
            self._saved = self._sent
        if self._saved is not self._sent:
            self._stored = write_document(self._document, self._stored, self._sent.encode())
            self._saved = self._sent
        return self._sent

    def _deliver(self, message: Message, addresses: Sequence[str], cluster: str) -> bool:
        """Send a message to each address, and return whether at least one accepted it."""
        title = f"chaosd{f' in {cluster}' if cluster else ''}: {message.title}"
        failures = [send(address, title, message.text) for address in addresses]
        for number, why in enumerate(failures, 1):
            if why:
                self._context.report.noted(
                    "a message could not be sent",
                    to=message.to,
                    address=number,
                    why=why,
                    problems=[why],
                )
        return not all(failures)

    def _halts(self, ledger: Ledger, now: datetime) -> Mapping[str, Halt]:
        """The current halt (key "") and the paused policies (by name).

        A halt that has no start time of its own dates from when this process first saw it.
        """
        halts = dict(ledger.paused_now(now))
        for (source, text), since in self._context.observer.halts_seen.items():
            halts[""] = Halt(f"the {source}", text or HALTED, since)
        if halt := ledger.halt_now(now):
            halts[""] = halt
        return halts

    def _owner(self, notification: Notification, configuration: Configuration) -> str:
        """The name of the file with the addresses for a notification."""
        if not notification.workload:
            return file_name(notification.owner) or PLATFORM
        if notification.workload in self._owners:
            return self._owners[notification.workload]
        key = WorkloadKey.parse(notification.workload)
        return file_name(read_owner(self._reads, key, configuration)) if key.namespace else PLATFORM
