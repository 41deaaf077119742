"""``chaosd check`` without a cluster."""

from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from chaosd.loading.load import load, load_text
from chaosd.schedule.windows import list_ended_blackouts
from tests.cli.support import EXAMPLES, ROOT, chaosd, config
from tests.notify.receivers import webhook

GOOD = """
dryRun: false
seed: abc
windows: {allow: always}
policies:
  - {name: web, target: pod, action: evict, schedule: {every: 1h}}
"""
BAD = """
dryRun: false
timezone: Europe/Berln
limts: {perHour: 3}
windows:
  allow:
    - weekly: {days: Mon-Fry, from: "09:00", to: "25:00"}
policies:
  - name: web
    target: pod
    action: evict
    count: 3
    schedule: {every: 1h, jitter: 2h}
    gracePeriodSeconds: 0
    select: {names: "(", labels: "tier in"}
"""


@pytest.mark.parametrize("path", EXAMPLES, ids=lambda path: path.name)
def test_every_example_is_valid(path: Path) -> None:
    """Exit 0, and no mistakes for programs either."""
    assert chaosd("check", path).code == 0
    answer = chaosd("check", path, "--output", "json")
    assert (answer.code, answer.json) == (0, [])


@pytest.mark.parametrize("path", EXAMPLES, ids=lambda path: path.name)
def test_no_example_has_a_blackout_that_expires(path: Path) -> None:
    configuration = load(path, {}).configuration
    assert configuration
    much_later = datetime(2199, 1, 1, tzinfo=UTC)
    for owner in (configuration, *configuration.policies):
        assert list(list_ended_blackouts(owner.windows, much_later)) == []


@pytest.mark.parametrize(
    ("dates", "warnings"),
    [
        ("{first: 2020-12-18, last: 2021-01-04}", 1),
        ('{first: "2020-12-18 09:00", last: "2020-12-18 18:00"}', 1),
        ('{first: "2020-12-18T09:00Z", last: "2020-12-18T18:00Z"}', 1),
        ("{first: 2198-12-18, last: 2199-01-04}", 0),
        ("{first: 12-18, last: 01-04}", 0),
        ('{first: "01-01 00:00", last: "01-01 00:01"}', 0),
    ],
)
@pytest.mark.parametrize("place", ["allow: always", "schedule: {every: 1h}"])
def test_an_expired_blackout_is_named_once(
    tmp_path: Path, place: str, dates: str, warnings: int
) -> None:
    """Whether it is global or a policy's own. The file stays valid."""
    deny = f"deny: [{{name: sale, dates: {dates}}}]"
    keys = deny if place.startswith("allow") else f"windows: {{{deny}}}"
    answer = chaosd("check", config(tmp_path, GOOD.replace(place, f"{place}, {keys}")))
    assert answer.code == 0
    assert answer.err.count("the blackout 'sale' (") == answer.err.count("expired") == warnings


def test_a_blackout_expires_when_its_last_local_day_is_over() -> None:
    deny = "deny: [{dates: {first: 2027-01-01, last: 2027-01-04}}]"
    text = GOOD.replace("always", f"always, {deny}") + "timezone: Asia/Tokyo"
    configuration = load_text(text, {}).configuration
    assert configuration
    times = (datetime(2027, 1, 4, *clock, tzinfo=UTC) for clock in ((14, 59), (15, 0)))
    assert [len([*list_ended_blackouts(configuration.windows, at)]) for at in times] == [0, 1]


def test_a_valid_file_is_summed_up(tmp_path: Path) -> None:
    """How many policies are live."""
    answer = chaosd("check", config(tmp_path, GOOD))
    assert answer.code == 0
    assert "is valid: 1 policy, 1 live" in answer.out


@pytest.mark.parametrize(
    ("changes", "says"),
    [
        ("", "the policies ask for 70 dry runs a day, limits.perDay allows 20"),
        (", limits: {perDay: 30}", "web asks for 70 a day, its limits.perDay allows 30"),
    ],
)
def test_a_limit_that_cuts_a_schedule_short_is_reported(
    tmp_path: Path, changes: str, says: str
) -> None:
    """Counted on days on which the windows open."""
    text = f"""
windows: {{allow: [{{weekly: {{days: Mon-Fri, from: "09:00", to: "20:50"}}}}]}}
policies:
  - {{name: web, target: pod, action: evict, schedule: {{every: 10m}}{changes}}}
"""
    answer = chaosd("check", config(tmp_path, text))
    assert answer.code == 0
    assert says in answer.out
    assert "a day" not in chaosd("check", config(tmp_path, GOOD.replace("1h", "2h"))).out


def test_declared_etcd_clusters_are_explained(tmp_path: Path) -> None:
    """Each with who may kill its members; programs read errors alone."""
    path = config(
        tmp_path,
        """
etcd: [{name: main, endpoints: ["https://10.0.0.1:2379"]}]
policies:
  - {name: kill, target: etcd, action: kill, clusters: [main], schedule: {every: 1d}}
""",
    )
    result = chaosd("check", path)
    assert result.code == 0
    assert "etcd main: there is no helper, so only members that are pods" in result.out
    assert chaosd("check", path, "--output", "json").json == []


def test_a_halted_file_says_so(tmp_path: Path) -> None:
    """A halt in the configuration is easily forgotten there."""
    answer = chaosd("check", config(tmp_path, GOOD + "halted: true\n"))
    assert "halted: true, so nothing is killed" in answer.out


def test_all_errors_come_at_once(tmp_path: Path) -> None:
    """Each with its key path, its line and what to write; exit 2, and no traceback."""
    answer = chaosd("check", config(tmp_path, BAD), "--output", "json")
    assert answer.code == 2
    assert all(set(item) == {"path", "line", "message"} for item in answer.json)
    result = {item["path"]: item for item in answer.json}
    assert result["limts"]["line"] == 4
    assert "limits" in result["limts"]["message"]
    assert {
        "timezone",
        "windows.allow[0].weekly.days",
        "windows.allow[0].weekly.to",
        "policies[0].schedule.jitter",
        "policies[0].gracePeriodSeconds",
        "policies[0].select.names",
        "policies[0].select.labels",
    } <= set(result)
    assert not [item for item in answer.json if not item["message"]]


def test_errors_in_text_point_into_the_file(tmp_path: Path) -> None:
    """Editors jump to FILE:LINE; nothing goes to standard output."""
    path = config(tmp_path, BAD)
    answer = chaosd("check", path)
    assert (answer.code, answer.out) == (2, "")
    assert f"{path}:4: limts: " in answer.err
    assert len(answer.err.splitlines()) >= 8


def test_overrides_of_the_environment_are_checked_too(tmp_path: Path) -> None:
    """A variable is named as the place of its error."""
    answer = chaosd("check", config(tmp_path, GOOD), "-o", "json", CHAOSD_LIMITS__PER_HOUR="none")
    assert answer.code == 2
    assert answer.json[0]["path"] == "CHAOSD_LIMITS__PER_HOUR"
    assert answer.json[0]["line"] is None


def test_an_unreachable_cluster_is_reported(tmp_path: Path) -> None:
    """A valid file and no cluster is no wrong input: exit 1, one line."""
    answer = chaosd("check", config(tmp_path, GOOD), "--cluster")
    assert answer.code == 1
    assert len(answer.err.splitlines()) == 1
    assert "kubeconfig" in answer.err


def test_the_schema_is_that_of_the_docs() -> None:
    """Editors can use what `chaosd schema` prints."""
    assert chaosd("schema").out == (ROOT / "docs" / "chaosd.schema.json").read_text()


@pytest.mark.realtime
def test_addresses_for_messages(tmp_path: Path) -> None:
    """One that nobody can use is found, and not shown; a test message goes to the others."""
    posts: list[dict[str, Any]] = []
    folder = tmp_path / "addresses"
    folder.mkdir()
    path = config(tmp_path, f"messages: {{addresses: {folder}}}\n{GOOD}")
    assert chaosd("check", path).code == 0
    with webhook(posts) as hook:
        (folder / "platform").write_text(hook)
        assert chaosd("check", path).code == 0
        (folder / "platform").write_text(f"{hook}\nslack://hidden")
        for answer in (chaosd("check", path), chaosd("message", "--file", path)):
            assert answer.code != 0
            assert "hidden" not in repr(answer)
    assert len(posts) == 1
    answer = chaosd("message", "--file", path, "shop")
    assert (answer.code, "has platform" in answer.err) == (2, True)
