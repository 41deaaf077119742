"""The chart as Helm renders it: the configuration, wrong values, and what Helm says at the end."""

from pathlib import Path

import pytest
import yaml

from chaosd.loading.load import load_text
from tests.deploy.configurations import HELPER
from tests.deploy.tools import CHART, ROOT, Helm, Json, Refused
from tests.support.tables import named_rows

EXAMPLES = sorted((ROOT / "config").glob("*.yaml"))


def written(helm: Helm, values: Json) -> str:
    """The configuration file that the pod reads."""
    text: str = helm.one("ConfigMap", values)["data"]["chaosd.yaml"]
    return text


def test_helm_lint_passes(helm: Helm) -> None:
    """`helm lint --strict` is clean."""
    assert "1 chart(s) linted, 0 chart(s) failed" in helm.run("lint", "--strict", str(CHART))


# ---------------------------------------------------------------- the configuration


@pytest.mark.parametrize("path", EXAMPLES, ids=lambda path: path.stem)
@pytest.mark.parametrize("whole", [True, False], ids=["file", "values"])
def test_the_pod_reads_the_configured_values(helm: Helm, path: Path, whole: bool) -> None:
    """An example means the same in a file, as `configFile`, and key by key as `config`."""
    text = path.read_text()
    values = {"configFile": text} if whole else {"config": yaml.safe_load(text)}
    assert load_text(written(helm, values), {}) == load_text(text, {})


def test_large_numbers_stay_integers(helm: Helm) -> None:
    """YAML by way of JSON must not turn 10000000 into 1e+07."""
    config = {"policies": [], "limits": {"concurrent": 10_000_000}}
    assert yaml.safe_load(written(helm, {"config": config}))["limits"] == {"concurrent": 10_000_000}


def test_the_first_configuration_is_a_dry_run(helm: Helm) -> None:
    """With nothing but an image the chart installs a valid dry run."""
    loaded = load_text(written(helm, {}), {})
    assert loaded.configuration is not None
    assert [policy.dry_run for policy in loaded.configuration.policies] == [True]


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("policies: [", "not valid YAML"),
        ("policies: [web]", "expected a map with name, target and action, found web"),
        ("policies: [{name: a, select: {namespaces: shop}}]", "policy a: expected a list, such as"),
    ],
)
def test_a_file_whose_permissions_cannot_be_derived(helm: Helm, text: str, says: str) -> None:
    """It is refused before anything is installed, in words and not by an error of the template."""
    with pytest.raises(Refused) as refused:
        helm.text({"configFile": text})
    assert says in str(refused.value)


@pytest.mark.parametrize(
    ("text", "key"),
    [
        ("dryrun: false", "dryrun"),
        ("windows: {denny: []}", "windows.denny"),
        ("windows: {allow: [always, {weekly: {day: Mon}}]}", "windows.allow[1].weekly.day"),
        ("policies: [{name: a}, {select: {namespace: [shop]}}]", "policies[1].select.namespace"),
    ],
)
def test_an_unknown_key_in_a_file_is_refused(helm: Helm, text: str, key: str) -> None:
    with pytest.raises(Refused) as refused:
        helm.text({"configFile": text})
    assert f"configFile: unknown key {key}. The keys there are: " in str(refused.value)


def test_the_options_of_a_plug_in_and_merged_keys_are_accepted(helm: Helm) -> None:
    text = "policies: [&a {name: a, options: {any: {key: 1}}}, {<<: *a, name: b}]\n"
    assert written(helm, {"configFile": text}) == text


@pytest.mark.parametrize(
    ("mounts", "name"),
    [([], "other-config"), ([{"name": "mine", "mountPath": "/etc/chaosd/chaosd.yaml"}], "")],
    ids=["the chart's file", "the user's file"],
)
def test_the_pod_is_told_its_config_map(helm: Helm, mounts: list[Json], name: str) -> None:
    values = {"fullnameOverride": "other", "extraVolumeMounts": mounts}
    (container,) = helm.one("Deployment", values)["spec"]["template"]["spec"]["containers"]
    assert {"name": "POD_CONFIG_MAP", "value": name} in container["env"]


# ---------------------------------------------------------------- stopping it

LIVE = """---
# live
dryRun: false
"halted": false
windows: {allow: always}
policies: []
"""


@pytest.mark.parametrize("key", ["halted", "dryRun"])
@pytest.mark.parametrize("text", [LIVE, LIVE.replace('"halted": false\n', ""), ""])
def test_a_value_stops_chaosd_however_it_is_configured(helm: Helm, key: str, text: str) -> None:
    """`helm upgrade --set config.halted=true` also counts where a `configFile` says otherwise."""
    values: Json = {"config": {**yaml.safe_load(LIVE), key: True}}
    if text:
        values = {"configFile": text, "config": {key: True}}
    result = load_text(written(helm, values), {}).configuration
    assert result is not None
    assert {"halted": result.halted, "dryRun": result.dry_run}[key] is True


@pytest.mark.parametrize(
    ("values", "says"),
    [
        ({"config": {"dryRun": False}, "configFile": "policies: []"}, "write `dryRun: false`"),
        (
            {"config": {"halted": False}, "configFile": "halted: true\npolicies: []"},
            "write `halted: false`",
        ),
        ({"config": {"halted": True}, "configFile": "{policies: []}"}, "write `halted: true`"),
        ({"config": {"policies": []}, "configFile": LIVE}, "config.policies changes nothing"),
        ({"config": {"limits": {"perDay": 1}}, "configFile": LIVE}, "config.limits changes"),
        ({"enabled": False}, "enabled=false does nothing here"),
        (
            {"config": {"policies": [], "helper": {"namespace": "helpers"}}},
            "helper pods need image.digest",
        ),
    ],
    ids=lambda item: item if isinstance(item, str) else "",
)
def test_a_value_that_would_do_nothing_is_refused(helm: Helm, values: Json, says: str) -> None:
    """Nobody is told that chaosd was upgraded when what they asked for was ignored."""
    with pytest.raises(Refused) as refused:
        helm.text(values)
    assert says in str(refused.value)


def test_no_replicas(helm: Helm) -> None:
    """`replicaCount: 0` ends all pods."""
    assert helm.one("Deployment", {"replicaCount": 0})["spec"]["replicas"] == 0


# ---------------------------------------------------------------- wrong values


@named_rows(
    ("values", "says"),
    {
        "no image": ({"image": {"repository": ""}}, "image.repository is empty: build the image"),
        "three replicas": ({"replicaCount": 3}, "/replicaCount"),
        "unknown value": ({"replica": 1}, "'replica' not allowed"),
        "invalid Secret name": ({"etcdSecrets": ["Main"]}, "/etcdSecrets/0"),
        "etcd without members": (
            {"config": {"policies": [], "etcd": [{"name": "a"}]}},
            "/config/etcd/0",
        ),
        "unknown configuration key": (
            {"config": {"policies": [], "dryrun": False}},
            "'dryrun' not allowed",
        ),
        "incomplete policy": (
            {"config": {"policies": [{"name": "web"}]}},
            "'target', 'action', 'schedule'",
        ),
        "invalid duration": (
            {"config": {"policies": [], "surveyEvery": "5 months"}},
            "/config/surveyEvery",
        ),
        "empty duration": ({"config": {"policies": [], "surveyEvery": ""}}, "/config/surveyEvery"),
        "both monitors": (
            {"podMonitor": {"enabled": True}, "serviceMonitor": {"enabled": True}},
            "would read each metric twice",
        ),
        "ServiceMonitor without a Service": (
            {"serviceMonitor": {"enabled": True}, "service": {"enabled": False}},
            "serviceMonitor.enabled needs service.enabled",
        ),
    },
)
def test_wrong_values_are_named(helm: Helm, values: Json, says: str) -> None:
    """Helm refuses, and its message says which value it is."""
    with pytest.raises(Refused) as refused:
        helm.text(values)
    assert says in str(refused.value)


KEYS = yaml.safe_load((CHART / "values.yaml").read_text()).keys()
EMPTY_IF_NULL = {"config", "resources", "runAsUser"}


@pytest.mark.parametrize("key", sorted(KEYS - EMPTY_IF_NULL - {"image"}))
def test_a_value_that_is_missing_has_its_default(helm: Helm, key: str) -> None:
    """As with `helm upgrade --reuse-values`, which knows nothing of what a newer chart has."""
    assert helm.text({key: None}) == helm.text()


def test_the_chart_renders_without_any_values(helm: Helm) -> None:
    """Only what may be empty is."""
    nothing = dict.fromkeys(KEYS - {"image"})
    expected = helm.objects(dict.fromkeys(EMPTY_IF_NULL))
    assert helm.objects(nothing) == expected


# ---------------------------------------------------------------- notes


def notes(helm: Helm, config: Json) -> str:
    arguments = ("install", "chaosd", str(CHART), "--namespace", "chaosd", "--dry-run=client")
    return helm.run(*arguments, values={"config": config}).partition("NOTES:")[2]


def test_notes_of_a_dry_run(helm: Helm) -> None:
    """They say that nothing happens, what to label with which label, and how to go live."""
    output = notes(helm, {"policies": [], "optIn": {"label": "team/chaos", "value": "yes"}})
    assert "It is a dry run" in output
    assert "deployment/web team/chaos=yes" in output
    assert "chaosd explain" in output
    assert "Go live" in output


def test_notes_of_a_live_installation(helm: Helm) -> None:
    """They say so in capitals, and how to stop it."""
    policy = {"name": "web", "target": "pod", "action": "evict", "schedule": {"every": "1h"}}
    policies = [policy, {**policy, "name": "hard", "pdb": "bypass"}]
    config = {"dryRun": False, "windows": {"allow": "always"}, "policies": policies}
    halted = notes(helm, {**config, "halted": True})
    assert ("IT IS HALTED" in halted, "IT IS LIVE" in halted) == (True, False)
    output = notes(helm, config)
    assert "IT IS LIVE" in output
    assert "pdb: bypass" in output
    assert "chaosd halt" in output
    assert "Go live" not in output


@pytest.mark.parametrize("action", ["crash", "evict"])
def test_notes_list_every_live_policy(helm: Helm, action: str) -> None:
    """A policy that crashes is as live as one that evicts."""
    policy = {"name": "web", "target": "pod", "action": action, "schedule": {"every": "1h"}}
    config = {"dryRun": False, "windows": {"allow": "always"}, "policies": [policy]}
    assert "IT IS LIVE" in notes(helm, {**config, "helper": HELPER})
