"""Extra headers: they are sent, and secret ones stay out of the configuration and of errors."""

from collections.abc import Iterator
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path

import pytest

from chaosd.config.model import Configuration
from chaosd.http import Client
from chaosd.loading.load import load_text
from chaosd.probes.ask import ProbeChecker
from chaosd.probes.backup_age import read_backup_age
from chaosd.probes.judge import State, probes
from tests.probes.prometheus import vector
from tests.victims.etcd.stub import Stub, http

SECRET = "c2VjcmV0OnNlY3JldA=="


@pytest.fixture
def checker() -> Iterator[ProbeChecker]:
    with closing(ProbeChecker()) as checker:
        yield checker


@pytest.fixture
def file(tmp_path: Path) -> Path:
    (tmp_path / "auth").write_text(f"Basic {SECRET}\n")
    return tmp_path / "auth"


def headers(file: Path) -> str:
    tenant = "{name: X-Scope-OrgID, value: a|b}"
    return f"headers: [{tenant}, {{name: Authorization, valueFile: {file}}}]"


def loaded(text: str) -> Configuration:
    result = load_text(f"{text}\npolicies: []", {})
    assert result.configuration, result.problems
    return result.configuration


def test_every_request_has_the_extra_headers(checker: ProbeChecker, file: Path) -> None:
    """Queries, alerts in both places, URLs and the age of backups."""
    with Stub(http(vector("0"))) as stub, closing(Client()) as client:
        url = f'"{stub.url}", {headers(file)}'
        backup = f"{{maxAge: 1d, query: age, prometheus: {url}}}"
        configuration = loaded(
            f"prometheus: {{url: {url}}}\n"
            f"alertmanager: {{url: {url}}}\n"
            f"probes: [{{name: a, url: {url}}}, {{name: b, query: up, expect: '< 1'}}]\n"
            f"etcd: [{{name: a, endpoints: ['{stub.url}'], backup: {backup}}}]"
        )
        for probe in probes(configuration):
            checker.ask(configuration, probe)
        assert configuration.etcd[0].backup
        read_backup_age(client, configuration.etcd[0].backup, datetime.now(UTC))
    assert len(stub.requests) == 5
    for request in stub.requests:
        sent = {name.lower(): value for name, value in request.headers.items()}
        assert (sent["x-scope-orgid"], sent["authorization"]) == ("a|b", f"Basic {SECRET}")


def test_no_error_contains_a_secret(checker: ProbeChecker, file: Path) -> None:
    """Neither if the server echoes it, nor if its file is unusable."""
    with Stub(http({"status": "error", "error": f"who is {SECRET}?"}, 400)) as stub:
        configuration = loaded(f"prometheus: {{url: '{stub.url}', {headers(file)}}}")
        (alerts,) = probes(configuration)
        assert "who is [redacted]?" in checker.ask(configuration, alerts)[1]
        file.write_text(f"{SECRET}\r\nHost: other")
        state, detail, _ = checker.ask(configuration, alerts)
    assert (state, len(stub.requests)) == (State.UNKNOWN, 1)
    assert detail == f"{file} must hold the value of Authorization as one ASCII line"


def test_a_missing_tenant_is_named(checker: ProbeChecker) -> None:
    with Stub(http(b"no org id\n", 401)) as stub:
        configuration = loaded(f"prometheus: {{url: '{stub.url}'}}")
        assert "X-Scope-OrgID" in checker.ask(configuration, probes(configuration)[0])[1]


@pytest.mark.parametrize(
    ("keys", "advice"),
    [
        ("headers: [{name: Authorization, value: Basic hunter2}]", "write valueFile"),
        ("headers: [{name: X-Api-Key, value: hunter2}]", "write valueFile"),
        ('headers: [{name: A, value: "hunter2\\nB: c"}]', "not a valid header value"),
        ("headers: [{name: 'A: hunter2', value: b}]", "not a valid header name"),
        ("headers: ['A: hunter2']", "expected a map"),
        ("headers: 'A: hunter2'", "expected a list, such as"),
        ("headers: {A: hunter2}", "expected a list, such as"),
        ("headers: [{name: Host, value: b}]", "chaosd sets Host itself"),
        ("headers: [{name: A, value: b}, {name: a, value: c}]", "headers[0] sets it too"),
        ("bearerTokenFile: /a, headers: [{name: authorization, valueFile: /b}]", "sets it too"),
    ],
)
def test_headers_that_are_refused(keys: str, advice: str) -> None:
    (problem,) = load_text(f"prometheus: {{url: 'http://p', {keys}}}\npolicies: []", {}).problems
    assert advice in problem.message
    assert "hunter2" not in str(problem)
