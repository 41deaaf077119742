"""What a command works with: the cluster, the ledger, the clock and the configuration.

Each is loaded on first use, from the options that all commands share. So are the slow modules
behind them: `risks --file` needs neither, and a halt is written before any configuration is read.
"""

import getpass
import inspect
import io
import os
import shlex
import socket
import sys
import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from datetime import datetime
from functools import cached_property, wraps
from pathlib import Path
from typing import Any

from chaosd.api_client.clock import ServerClock
from chaosd.api_client.cluster import ClusterClient
from chaosd.api_client.installation import NotInstalled, read_deployment_name, read_installed
from chaosd.calls import CallFailed, Forbidden, Invalid, NotFound
from chaosd.cli.options import (
    FILE_VARIABLE,
    Context,
    FileOption,
    Kubeconfig,
    Namespace,
    OutputFormat,
)
from chaosd.cli.output import (
    Failed,
    InvalidConfigError,
    UsageError,
    describe_error,
    note,
    print_json,
    print_page,
    say,
)
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.store import (
    HALT_ANNOTATION,
    LEDGER_UID,
    Document,
    LedgerNewer,
    LedgerStore,
    LedgerUnusable,
)
from chaosd.reasons import Code
lazy from chaosd.cli.yaml_output import print_yaml
lazy from chaosd.config.model import Configuration, Policy
lazy from chaosd.daemon.access import Access, open_access
lazy from chaosd.daemon.wiring import Connection, add_targets
lazy from chaosd.kill.lead import ACTIVITY, Activity
lazy from chaosd.kill.state import StrayTaint
lazy from chaosd.kill.stray_taints import find_strays
lazy from chaosd.loading.document import Problem
lazy from chaosd.loading.load import fingerprint, load_text, read_file
lazy from chaosd.victims.rights import may_list_nodes

_POLL_SECONDS = 0.5


class Session:
    """The cluster and the configuration that one command is about."""

    def __init__(
        self,
        file: FileOption = None,
        kubeconfig: Kubeconfig = None,
        context: Context = None,
        namespace: Namespace = None,
        output: OutputFormat = "text",
    ) -> None:
        self._file = file
        self._given: tuple[str, str | bytes, Mapping[str, str]] | None = None
        self.source = ""
        """Where the configuration was read."""
        self.fingerprint = ""
        """That of the configuration as it was read. Its source may have changed since."""
        self._output = output
        self.json = output in ("json", "yaml")
        """Whether to print the JSON document, which `print_document` may write as YAML."""
        self.names_cluster = kubeconfig is not None or context is not None
        self._kubeconfig = kubeconfig
        self._context = context
        self.named_namespace = namespace
        self._noted: set[str] = set()

    @cached_property
    def access(self) -> Access:
        """The API server, the ledger and the Lease. Raises SignInFailed."""
        access = open_access(self._kubeconfig, self._context, self.named_namespace)
        access.where()
        return access

    @cached_property
    def connection(self) -> Connection:
        """The same, with the history and all kinds of victims. Raises SignInFailed."""
        return add_targets(self.access)

    @cached_property
    def snapshot(self) -> Connection:
        """The connection for the history and for names, which reads each object only once."""
        return self.connection.for_one_question()

    @cached_property
    def reads(self) -> ClusterClient:
        """The client for objects in the cluster."""
        return ClusterClient(self.access.api)

    def without_namespace(self) -> Session:
        """The session that this command would have without ``--namespace``."""
        other = Session(self._file, self._kubeconfig, self._context, output=self._output)
        other.access = self.access.in_default_namespace()
        return other

    def connect_to_change(self) -> None:
        """Connect, and name the cluster before the command changes anything in it."""
        note(f"cluster: {self.access.where()}")

    @cached_property
    def clock(self) -> ServerClock:
        """The API server's clock, or this machine's while the server doesn't answer."""
        clock = self.access.clock
        if clock.doubt():
            with suppress(CallFailed):
                self.access.lease.read()
        return clock

    @cached_property
    def store(self) -> LedgerStore:
        """The ledger's store. `command` explains a LedgerUnusable that it raises."""
        return LedgerStore(self.access.ledger)

    def newest(self) -> Ledger:
        """Read the ledger that the Lease names. Raises NotStarted.

        If the ledger is unusable, prints a note and returns an empty one.
        """
        ledger_uid = None
        with suppress(Forbidden):  # permission to read ConfigMaps is enough
            lease = self.access.lease.read()
            ledger_uid = lease.annotations.get(LEDGER_UID) if lease else None
        try:
            return LedgerStore(self.access.ledger, ledger_uid or None).read().ledger
        except LedgerUnusable as error:
            failure = self.explain_unusable_ledger(error)
            if isinstance(failure, NotStarted):
                raise failure from None
            note(f"the newest kills may be missing: {failure}")
            return Ledger()

    def explain_unusable_ledger(self, error: LedgerUnusable) -> Failed:
        """Return the error that explains why the ledger is unusable. Raises CallFailed."""
        access = self.access
        if isinstance(error, LedgerNewer):
            halt = f"annotate configmap chaosd-ledger -n {access.namespace} {HALT_ANNOTATION}"
            return Failed(f"{error}. It may keep killing. Halt it with `kubectl {halt}=why`")
        lease = access.lease.read()
        has_ledger_uid = bool(lease and lease.annotations.get(LEDGER_UID))
        if has_ledger_uid or access.ledger.read() is not None:
            return Failed(f"{error}; nothing new is killed until this is fixed")
        advice = (
            self._point_to_default()
            or _find_missing_permission(lease)
            or "if it runs in another one, name it with --namespace"
        )
        return NotStarted(
            f"chaosd has not started in namespace {access.namespace}, there is no ledger: {advice}"
        )

    def _point_to_default(self) -> str | None:
        """Advice, if chaosd runs where it is looked for without ``-n``."""
        default = self.access.in_default_namespace()
        with suppress(CallFailed):
            if default.namespace != self.access.namespace and default.has_started():
                return f"for the chaosd in namespace {default.namespace}, leave out --namespace"
        return None

    def find_stray_taints(self) -> tuple[StrayTaint, ...]:
        """Find nodes with a chaosd taint that isn't in the ledger.

        Returns none if nodes can't be listed, or listing them isn't permitted.
        """
        try:
            if may_list_nodes(self.access.api):
                namespace = self.access.namespace
                return tuple(find_strays(self.reads, self.store, namespace, self.clock.stamp()))
        except CallFailed as error:
            self.note_once(
                f"can't check for nodes that a lost ledger left tainted: {describe_error(error)}"
            )
        return ()

    def use_file(self, file: Path | None) -> None:
        """Use a file given without ``--file``. Raises UsageError if both were given."""
        if file and self._file:
            raise UsageError(f"give only one configuration file, not {file} and {self._file}")
        self._file = file or self._file

    def use_text(self, source: str, text: str | bytes, environ: Mapping[str, str]) -> None:
        """Use a configuration that the command has read itself, instead of any file."""
        self._given = source, text, environ

    @property
    def file(self) -> Path | None:
        """The file from the command line, or else from ``CHAOSD_FILE``."""
        from_environment = os.environ.get(FILE_VARIABLE)
        return self._file or (Path(from_environment) if from_environment else None)

    @cached_property
    def configuration(self) -> Configuration:
        """The valid configuration. Raises UsageError.

        If no file is given, reads the one that chaosd uses in the cluster, and prints where it is.
        """
        content: str | bytes | Problem
        if self._given:
            self.source, content, environ = self._given
        elif self.file:
            self.source, content, environ = str(self.file), read_file(self.file), os.environ
        else:
            try:
                installed = read_installed(self.access.api, self.access.namespace)
            except (NotInstalled, CallFailed) as error:
                advice = f"name its file with --file: {describe_error(error, read_only=True)}"
                if isinstance(error, NotInstalled) and (other := self._point_to_default()):
                    advice += f". Or, {other}"
                raise UsageError(f"no configuration was found, {advice}") from None
            self.note_once(f"configuration: {installed.where}")
            self.source, content, environ = installed.where, installed.text, installed.environ
        self.fingerprint = fingerprint(content, environ)
        loaded = load_text(content, environ)
        if loaded.configuration is None:
            raise InvalidConfigError(self.source, loaded.problems)
        return loaded.configuration

    @cached_property
    def configuration_error(self) -> UsageError | None:
        """Why there is no valid configuration, for commands that work without one."""
        try:
            _ = self.configuration
        except UsageError as error:
            return error
        return None

    def forget_configuration(self) -> None:
        """Drop the cached configuration, so that the next use reads it again."""
        for name in ("configuration", "configuration_error"):
            vars(self).pop(name, None)

    @property
    def valid_configuration(self) -> Configuration | None:
        """The valid configuration, if there is one."""
        return None if self.configuration_error else self.configuration

    @property
    def zone(self) -> str:
        """The time zone for output: the configuration's, or UTC if there is none."""
        return self.valid_configuration.windows.zone if self.valid_configuration else "UTC"

    def policy(self, name: str) -> Policy:
        """Return the named policy. Raises UsageError, which lists the existing names."""
        policy = self.configuration.policy(name)
        if policy is None:
            names = ", ".join(sorted(other.name for other in self.configuration.policies))
            raise UsageError(f"there is no policy {name!r}: {self.source} has {names or 'none'}")
        return policy

    def check_policy(self, name: str) -> bool:
        """Raise UsageError for an unknown policy. Returns False if there is no configuration to
        check against."""
        return self.valid_configuration is not None and bool(self.policy(name))

    def note_once(self, text: str) -> None:
        """Print a note, unless this command has printed it before."""
        if text not in self._noted:
            self._noted.add(text)
            note(text)

    def point_to_pod(self, *arguments: str) -> None:
        """Print the command that checks, in chaosd's pod, what could not be checked from here."""
        namespace = self.access.namespace
        name = None
        with suppress(CallFailed):
            name = read_deployment_name(self.access.api, namespace)
        options = {"--kubeconfig": self._kubeconfig, "--context": self._context, "-n": namespace}
        flags = (word for flag, value in options.items() if value for word in (flag, value))
        in_pod = ("kubectl", *flags, "exec", f"deployment/{name or 'chaosd'}", "--", "chaosd")
        first = "install this configuration, and " if self.file else ""
        note(
            f"Some checks need the files or the network of chaosd's pod. For those, {first}run:\n"
            + shlex.join((*in_pod, *filter(None, arguments)))
        )

    def print_document(self, document: object) -> None:
        """Print JSON, or the same as YAML with ``--output yaml``."""
        if self._output == "yaml":
            print_yaml(document)
        else:
            print_json(document)

    def print_result(self, document: object, *lines: str) -> None:
        """Print the lines, or the document with ``--output json``."""
        if self.json:
            self.print_document(document)
            return
        for line in lines:
            say(line)

    def print_change(self, document: Mapping[str, object], *lines: str) -> None:
        """Like `print_result`, for a command that changes something: the JSON names the cluster."""
        self.print_result({"cluster": self.access.where(), **document}, *lines)

    def print_report(
        self,
        document: object,
        template: str,
        now: datetime,
        unread: Iterable[str] = (),
        **fields: object,
    ) -> None:
        """Print a template and a note for each ``unread`` item, or the document as JSON."""
        if self.json:
            self.print_document(document)
            return
        print_page(template, now, self.zone, fields)
        for item in unread:
            note(f"something may be missing: {item}")


class NotStarted(Failed):
    """chaosd has never started in this namespace, so there is no ledger."""


def _find_missing_permission(lease: Document | None) -> str | None:
    """The first permission that the Lease's holder lacks, with the command that grants it."""
    reasons = Activity.read(lease.annotations.get(ACTIVITY)).obstacles.of_all if lease else ()
    return next((reason.detail for reason in reasons if reason.code is Code.FORBIDDEN), None)


def command(function: Callable[..., None]) -> Callable[..., None]:
    """Turn a function whose first parameter is a Session into a command.

    The shared options are appended to the function's own, and build the Session. An own option
    replaces a shared one of the same name. An own ``output``, which adds formats, reaches the
    Session too, so text and JSON work as in every command.
    """
    signature = inspect.signature(function, eval_str=True)
    own = dict([*signature.parameters.items()][1:])
    shared = {
        name: option
        for name, option in inspect.signature(Session, eval_str=True).parameters.items()
        if name not in own
    }
    parameters = [*own.values(), *shared.values()]

    @wraps(function)
    def run(**options: Any) -> None:
        escape_unprintable_output()
        output = options["output"]
        session = Session(**{name: options.pop(name) for name in shared} | {"output": output})
        try:
            function(session, **options)
        except LedgerUnusable as error:
            raise session.explain_unusable_ledger(error) from None

    run.__signature__ = signature.replace(parameters=parameters)  # type: ignore[attr-defined]
    run.__annotations__ = {parameter.name: parameter.annotation for parameter in parameters}
    return run


def escape_unprintable_output() -> None:
    """Print an escape for a character that the locale lacks, such as an accent in a team's name."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")


def poll[T](step: Callable[[], T], describe_wait: Callable[[T], str | None], timeout: float) -> T:
    """Repeat ``step`` until ``describe_wait`` returns nothing, or ``timeout`` seconds pass.

    Prints what it waits for whenever that changes. Retries failed calls, unless the error is
    permanent. Returns the last result.
    """
    deadline = time.monotonic() + timeout
    last_note = ""
    waiting: str | None
    while True:
        try:
            result = step()
        except Forbidden, Invalid, NotFound:
            raise
        except CallFailed as error:
            if time.monotonic() > deadline:
                raise
            waiting = f"trying again: {describe_error(error)}"
        else:
            waiting = describe_wait(result)
            if not waiting or time.monotonic() > deadline:
                return result
        if waiting != last_note:
            note(waiting)
            last_note = waiting
        time.sleep(_POLL_SECONDS)


def identify_user(environ: Mapping[str, str] = os.environ) -> str:
    """Identify the user for the ledger: ``user@host``, or the pod's name inside a cluster."""
    host = environ.get("HOSTNAME") or socket.gethostname()
    if environ.get("KUBERNETES_SERVICE_HOST"):
        return f"pod {host}"
    try:
        user = environ.get("USER") or getpass.getuser()
    except OSError, KeyError:
        user = "somebody"  # a user ID without a name
    return f"{user}@{host}"
