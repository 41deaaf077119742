"""Loading a complete valid file, and files that are not a configuration."""

from datetime import UTC, date, datetime, timedelta
from pathlib import Path

import pytest

from chaosd.config.model import (
    Action,
    BudgetMode,
    Configuration,
    Limits,
    OptIn,
    Policy,
    Select,
    TargetKind,
)
from chaosd.k8s.selector import Selector
from chaosd.loading.document import Problem
from chaosd.loading.load import load, load_text
from chaosd.schedule.times import Cron, Every, MeanTime
from chaosd.schedule.windows import Always, Dates, Holidays, Weekly, Windows, opening

NOW = datetime(2026, 11, 21, 12, tzinfo=UTC)
WORKDAYS = frozenset({0, 1, 2, 3, 4})

WHOLE = """
dryRun: false
timezone: Europe/Berlin
cluster: prod-eu
seed: "7"
optIn: {label: kube-monkey/enabled, value: enabled}
surveyEvery: 10m
halted: true
windows:
  allow:
    - {name: office, weekly: {days: Mon-Fri, from: 09:00, to: 24:00}}
  deny:
    - {name: year end, dates: {first: 2026-12-18, last: 2027-01-04}}
    - {name: holidays, holidays: {country: DE, subdivision: BE}}
    - holidays: {country: NO}
limits: {perHour: 7, perDay: 21, concurrent: 2}
policies:
  - name: web
    target: pod
    action: evict
    gracePeriodSeconds: 5
    schedule: {meanTimeBetweenKills: 5d, minGap: 12h}
    select:
      namespaces: [shop, "team-*"]
      labels: "tier in (backend, frontend)"
      annotations: "!hands-off"
      kinds: [Deployment, Rollout]
      names: "^api-"
      nodes: "pool=spot"
      minAge: 0s
      minReplicas: 3
    pdb: bypass
    deadline: 15m
    cooldown: 0s
    dryRun: true
    windows:
      allow: always
      deny:
        - weekly: {days: Fri, from: "15:00", to: "00:00"}
    limits: {perDay: 5}
  - name: cron
    target: pod
    action: evict
    schedule: {cron: 0 10 * * TUE}
    count: 2
    windows: {deny: []}
"""

OFFICE = (Weekly(WORKDAYS, 9 * 3600, 24 * 3600, "office"),)
DENY = (
    Dates(date(2026, 12, 18), date(2027, 1, 4), "year end"),
    Holidays("DE", "BE", "holidays"),
    Holidays("NO"),
)


def whole() -> Configuration:
    result = load_text(WHOLE, {}, NOW)
    assert result.problems == ()
    assert result.configuration is not None
    return result.configuration


def test_the_global_keys_are_mapped() -> None:
    """Every global key of the file arrives in the configuration."""
    result = whole()

    assert result.windows == Windows("Europe/Berlin", (OFFICE,), DENY)
    assert (result.dry_run, result.halted, result.cluster, result.seed) == (
        False,
        True,
        "prod-eu",
        "7",
    )
    assert result.opt_in == OptIn("kube-monkey/enabled", "enabled")
    assert result.survey_every == timedelta(minutes=10)
    assert result.namespaces is None
    assert result.limits == Limits(7, 21, 2, 2)


def test_a_policy_is_mapped_with_the_windows_that_bind_it() -> None:
    """Every key of a policy arrives, and its windows are one more layer on the global ones."""
    friday = Weekly(frozenset({4}), 15 * 3600, 0)

    assert whole().policy("web") == Policy(
        name="web",
        target=TargetKind.POD,
        action=Action.EVICT,
        schedule=MeanTime(timedelta(days=5), timedelta(hours=12)),
        select=Select(
            namespaces=("shop", "team-*"),
            labels=Selector.parse("tier in (backend, frontend)"),
            annotations=Selector.parse("!hands-off"),
            kinds=("Deployment", "Rollout"),
            names="^api-",
            nodes=Selector.parse("pool=spot"),
            min_age=timedelta(0),
            min_replicas=3,
        ),
        windows=Windows("Europe/Berlin", (OFFICE, (Always(),)), (*DENY, friday)),
        limits=Limits(per_day=5),
        count=1,
        pdb=BudgetMode.BYPASS,
        grace_period_seconds=5,
        deadline=timedelta(minutes=15),
        cooldown=timedelta(0),
        spare_failed=True,
        dry_run=True,
        hold=timedelta(0),
    )


def test_a_policy_without_windows_of_its_own_has_the_global_ones() -> None:
    """Empty lists narrow nothing, and a policy is live when nothing says otherwise."""
    result = whole()
    policy = result.policy("cron")

    assert policy is not None
    assert policy.windows == result.windows
    assert policy.schedule == Cron("0 10 * * TUE")
    assert (policy.count, policy.dry_run) == (2, False)


def test_omitted_keys_get_their_defaults() -> None:
    """A configuration without policies is the dry run that the core's own defaults describe."""
    expected = Configuration(windows=Windows("UTC"), policies=())

    assert load_text("policies: []", {}, NOW).configuration == expected
    nothing = "limits:\nwindows: {deny: , allow: null}\nseed: ~\noptIn: {label: }\npolicies: []"
    assert load_text(nothing, {}, NOW).configuration == expected


@pytest.mark.parametrize(
    ("schedule", "expected"),
    [
        ("{every: 1h}", Every(timedelta(hours=1))),
        ("{every: 1h, jitter: 10m}", Every(timedelta(hours=1), timedelta(minutes=10))),
        ("{every: 1h, jitter: 0s}", Every(timedelta(hours=1))),
        ("{meanTimeBetweenKills: 5d}", MeanTime(timedelta(days=5), timedelta(minutes=70))),
    ],
)
def test_schedules(schedule: str, expected: object) -> None:
    """Each form of schedule is mapped; a gap that is not written is deadline + cooldown."""
    text = f"policies: [{{name: web, target: pod, action: evict, schedule: {schedule}}}]"
    result = load_text(text, {}, NOW).configuration

    assert result is not None
    assert result.policies[0].schedule == expected


@pytest.mark.parametrize("allow", ["always", '"always"'])
def test_the_word_always(allow: str) -> None:
    """Always stands for a list of rules."""
    result = load_text(f"{{windows: {{allow: {allow}}}, policies: []}}", {}, NOW).configuration

    assert result is not None
    assert result.windows.allow == ((Always(),),)


def test_a_dry_run_policy_needs_no_allow_in_a_live_configuration() -> None:
    """Only what is live must say when it may kill."""
    text = """
dryRun: false
policies: [{name: web, target: pod, action: evict, dryRun: true, schedule: {every: 1h}}]
"""
    assert load_text(text, {}, NOW).problems == ()


def test_a_global_dry_run_applies_to_each_policy() -> None:
    """A policy can't be live under a global dry run."""
    text = """
policies: [{name: web, target: pod, action: evict, dryRun: false, schedule: {every: 1h}}]
"""
    result = load_text(text, {}, NOW).configuration

    assert result is not None
    assert result.policies[0].dry_run is True


def test_namespaced_mode() -> None:
    """Namespaces, a seed, and policies that stay inside: a valid configuration."""
    text = """
namespaces: [shop, team-a]
seed: prod
policies:
  - name: web
    target: pod
    action: evict
    schedule: {every: 1h}
    select: {namespaces: ["team-*"]}
"""
    result = load_text(text, {}, NOW).configuration

    assert result is not None
    assert result.namespaces == ("shop", "team-a")


def test_a_leap_day_cron_is_not_an_error_in_a_year_without_one() -> None:
    """What has no time at all in the year ahead is not said to miss the windows."""
    text = """
windows: {allow: [{weekly: {days: Mon-Fri, from: "09:00", to: "17:00"}}]}
policies: [{name: web, target: pod, action: evict, schedule: {cron: 0 10 29 2 *}}]
"""
    assert load_text(text, {}, NOW).problems == ()


def test_anchors_and_merge_keys_work() -> None:
    """Policies can share what they have in common."""
    text = """
policies:
  - &web {name: web, target: pod, action: evict, schedule: {every: 1h}, cooldown: 2h}
  - {<<: *web, name: api, cooldown: 3h}
"""
    result = load_text(text, {}, NOW).configuration

    assert result is not None
    hours = [policy.cooldown / timedelta(hours=1) for policy in result.policies]
    assert hours == [2, 3]


# ------------------------------------------------------------------ files


def problems_of(path: Path) -> list[Problem]:
    result = load(path, {}, NOW)
    assert result.configuration is None
    return list(result.problems)


def test_a_path_without_a_file(tmp_path: Path) -> None:
    """It is one problem without a line, which names the path."""
    for path, why in (
        (tmp_path / "a.yaml", "No such file or directory"),
        (tmp_path, "Is a directory"),
    ):
        expected = f"can't read '{path}': {why}; name a YAML file"
        assert problems_of(path) == [Problem("", None, expected)]


@pytest.mark.parametrize(
    ("content", "line", "message"),
    [
        (b"", None, "empty: write a configuration"),
        (b"# nothing yet\n", None, "empty: write a configuration"),
        (b"dryRun: true\npolicies: [\x00]", 2, "which YAML forbids"),
        (b"policies: []\ncluster: caf\xe9\n", 2, "save the file as UTF-8"),
        ("# ééééé\n#\n#\ncluster: \x07".encode(), 4, "which YAML forbids"),
        ("# 上\n#\n#\ncluster: \x07".encode("utf-16"), 4, "which YAML forbids"),
        ("# 上\n#\n#\n".encode("utf-16") + b"\x00", 4, "save the file as UTF-8"),
        ("dryRun:\xa0true\npolicies: []".encode("utf-16"), 2, "line 1 has a no-break space"),
        (b"\tdryRun: true\npolicies: []", 1, "indent with spaces"),
        (b"dryRun: true\n\tpolicies: []", 2, "indent with spaces"),
        (b"\x7fELF\x02\x01\x01\x00\x00\xff", 1, "save the file as UTF-8"),
        (b"\xff\xfep\x00o", 1, "save the file as UTF-8"),
        (b"dryRun:\xc2\xa0true\npolicies: []", 2, "line 1 has a no-break space"),
        (b"```yaml\npolicies: []\n```", 1, "remove the lines with Markdown's ```"),
        (b"policies: []\ncluster: \x07", 2, "which YAML forbids"),
        (b"policies: " + b"[" * 900 + b"]" * 900, 1, "nested more than 100 levels deep"),
        (b"policies: [" + b"x, " * 20_000 + b"]", 1, "more than 20,000 values"),
    ],
)
def test_a_file_that_is_not_a_configuration(
    tmp_path: Path, content: bytes, line: int | None, message: str
) -> None:
    """What can't be read as a whole is one problem, with the line where there is one."""
    path = tmp_path / "chaosd.yaml"
    path.write_bytes(content)
    (problem,) = problems_of(path)

    assert (problem.path, problem.line) == ("", line)
    assert message in problem.message


def test_a_file_of_50_mb(tmp_path: Path) -> None:
    """A file that is far too large is refused for its size, whatever it holds."""
    path = tmp_path / "chaosd.yaml"
    with path.open("wb") as file:
        file.truncate(50_000_000)
    (problem,) = problems_of(path)

    assert problem.message.startswith("larger than 1024 KiB (the limit of a ConfigMap)")


def test_a_byte_order_mark_is_not_an_error(tmp_path: Path) -> None:
    """Some editors of Windows begin UTF-8 files with a mark."""
    path = tmp_path / "chaosd.yaml"
    path.write_bytes(b"\xef\xbb\xbfpolicies: []\r\n")

    assert load(path, {}, NOW).problems == ()


@pytest.mark.parametrize(
    "text",
    [
        '\t{\n\t"cluster":\t"a",\t\n\t"policies": [\t]\n}\t\n\t\n',
        '\ufeff{\n\t"cluster": "a", # a comment\n\t"policies": [],\n}',
        "cluster:\ta\t# a comment\npolicies: []\t\n",
    ],
)
def test_tabs_that_do_not_indent_yaml_are_spaces(tmp_path: Path, text: str) -> None:
    path = tmp_path / "chaosd.yaml"
    path.write_bytes(text.encode())
    loaded = load(path, {}, NOW)

    assert loaded.problems == ()
    assert loaded.configuration is not None
    assert loaded.configuration.cluster == "a"


def test_json_may_escape_an_emoji() -> None:
    rule = '{"name": "sale \\ud83d\\uded2", "holidays": {"country": "PL"}}'
    loaded = load_text(f'{{"windows": {{"deny": [{rule}]}}, "policies": []}}', {}, NOW)
    assert loaded.configuration is not None, loaded.problems
    assert loaded.configuration.windows.deny[0].name == "sale \N{SHOPPING TROLLEY}"


def test_a_path_that_no_file_can_have() -> None:
    """A path with a NUL is a problem, not a crash."""
    (problem,) = load("a\0b", {}, NOW).problems

    assert "can't read" in problem.message


@pytest.mark.parametrize(
    ("problem", "text"),
    [
        (Problem("limits.perHour", 3, "too low"), "line 3: limits.perHour: too low"),
        (Problem("CHAOSD_SEED", None, "empty"), "CHAOSD_SEED: empty"),
        (Problem("", None, "no such file"), "no such file"),
    ],
)
def test_a_problem_as_text(problem: Problem, text: str) -> None:
    """Line and path come before the message, where there are any."""
    assert str(problem) == text


@pytest.mark.parametrize(
    ("first", "last", "closed"),
    [
        ("12-24", "01-01", {"12-24", "12-31", "01-01"}),
        ("02-29", "02-29", {"02-29"}),
        ("12-24", "12-24", {"12-24"}),
    ],
)
def test_dates_without_a_year_come_every_year(first: str, last: str, closed: set[str]) -> None:
    """Over New Year too; 29 February only in years that have it."""
    text = f"windows: {{allow: always, deny: [{{dates: {{first: {first}, last: {last}}}}}]}}"
    loaded = load_text(f"{text}\npolicies: []\n", {}).configuration
    assert loaded is not None
    for year in (2027, 2028):
        for day in ("01-01", "01-02", "02-28", "02-29", "03-01", "12-23", "12-24", "12-31"):
            if (year, day) != (2027, "02-29"):
                at = datetime.fromisoformat(f"{year}-{day}T12:00:00Z")
                assert opening(loaded.windows, at).open is (day not in closed)
