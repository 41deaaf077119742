"""Tells a worker, which takes its jobs from a queue or a clock, from a server, which is called.

The checks and ``chaosd risks`` both ask here. Requests to a worker show nothing about its jobs.

A workload without a Service is a worker. Otherwise, ``check-path``, a load balancer, an Ingress or
an HTTPRoute makes it a server, whatever its ports and its command are. An image's own entrypoint
can't be seen.
"""

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise

from chaosd.k8s.programs import JOB_RUNNERS, PROGRAMS, JobRunner, Role

_MAX_COMMAND_LENGTH = 4096
_SERVERS = frozenset(
    {"daphne", "granian", "hypercorn", "octane", "rackup", "runserver", "uvicorn"}
    | {"apache2", "dashboard", "exporter", "flower"}
    | {row.names for row in PROGRAMS if row.role in (Role.BACKEND, Role.WEB_SERVER)}
)
"""Words of a command that starts a server, even if it names a job runner: ``celery flower``."""
_RUNNER_WORDS = tuple((row.words.split(), row) for row in JOB_RUNNERS)
_WORKER_WORDS = frozenset({"beat", "consumer", "cron", "scheduler", "worker"})
_SERVER_PHRASES = frozenset(
    {("rails", "server"), ("rails", "s"), ("karafka", "web"), ("resque", "web"), ("sidekiq", "web")}
)
_WRAPPER_SWITCHES = re.compile(r"--(frozen|locked|offline|quiet|verbose|single-child|no-[\w-]+)")
"""Flags without a value, which stand right before a program: ``uv run --frozen celery``."""
_MONITORING = frozenset(
    {"metric", "metrics", "prom", "prometheus", "exporter", "jmx", "pprof"}
    | {"health", "healthz", "healthcheck", "liveness", "readiness", "probe", "probes"}
)
_FILLERS = frozenset({"http", "https", "grpc", "tcp", "port", "check"})


def is_worker(command: Sequence[str], ports: Sequence[Sequence[str]], *, is_called: bool) -> bool:
    """Whether a workload is a worker. ``command`` is the command line of its application.

    ``ports`` has the names of each port that a Service leads to: the Service's and the container's.
    ``is_called`` is true if a route or the owner's ``check-path`` shows that it has callers.
    """
    if is_called:
        return False
    is_only_monitored = all(any(map(is_monitoring_port, names)) for names in ports)
    return is_only_monitored or find_job_runner(command) is not None


def is_monitoring_port(name: str) -> bool:
    """Whether a port's name says metrics or health: ``http-metrics``, but not ``health-api``."""
    words = [word for word in name.lower().split("-") if word not in _FILLERS]
    return bool(words) and words[-1] in _MONITORING


def find_job_runner(command: Sequence[str]) -> JobRunner | None:
    """Find a well-known worker or scheduler in a command line that starts no server beside it."""
    words = list(_split_words(command))
    if _starts_server(words):
        return None
    return next(_job_runners_in(words), None)


def find_scheduler(command: Sequence[str]) -> JobRunner | None:
    """Find a well-known scheduler in a command line, even if that also starts a server."""
    words = list(_split_words(command))
    return next((row for row in _job_runners_in(words) if row.is_scheduler), None)


def find_worker_hint(command: Sequence[str], *names: str) -> str | None:
    """Find a word such as ``consumer`` in a command line or in names, unless a server is started.

    It is enough to withhold a patch, but not to judge a kill.
    """
    words = list(_split_words(command))
    if _starts_server(words):
        return None
    words += (word for name in names for word in name.split("-"))
    return next((word for word in words if word.removesuffix("s") in _WORKER_WORDS), None)


def _job_runners_in(words: Sequence[str]) -> Iterator[JobRunner]:
    present = set(words)
    for wanted, row in _RUNNER_WORDS:
        if wanted[0] in present and _has_in_order(words, wanted):
            yield row


def _starts_server(words: Sequence[str]) -> bool:
    return not (_SERVERS.isdisjoint(words) and _SERVER_PHRASES.isdisjoint(pairwise(words)))


def _split_words(command: Sequence[str]) -> Iterator[str]:
    """Yield a command's flags, and the words in the names of its programs and subcommands."""
    script = " ".join(command)[:_MAX_COMMAND_LENGTH].replace("\\\n", " ")
    script = re.sub(r"(?m)(?:^|\s)#.*", "", script)
    for statement in re.split(r"[;&|\n]", script):
        for before, part in pairwise(["", *statement.split()]):
            if part in ("cd", "chown", "echo", "mkdir", "rm"):
                break
            is_value = _takes_value(before) or "=" in part or "://" in part
            if part.startswith("-"):
                yield part
            elif not is_value:
                yield from re.findall(r"[a-z0-9]+", part.rpartition("/")[2].lower())


def _takes_value(flag: str) -> bool:
    return bool(re.fullmatch(r"--[\w-]+|-[ACQnq]", flag)) and not _WRAPPER_SWITCHES.fullmatch(flag)


def _has_in_order(words: Sequence[str], wanted: Sequence[str]) -> bool:
    remaining = iter(words)
    return all(word in remaining for word in wanted)
