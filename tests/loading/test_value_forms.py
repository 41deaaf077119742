"""Values that need no quotes, or that have more than one form."""

from datetime import UTC, datetime

import jsonschema
import pytest
import yaml

from chaosd.config.model import OptIn
from chaosd.loading.load import load_text
from chaosd.loading.schema import json_schema
from chaosd.schedule.windows import Opening, opening
from chaosd.victims.opt_in import UNMARKED, OptInState, opt_in_reasons

NOW = datetime(2026, 11, 21, 12, tzinfo=UTC)
POLICY = "name: web, target: pod, action: evict, schedule: {every: 1h}"
SMALL = f"policies: [{{{POLICY}}}]\n"


def loaded(text, **environ):
    result = load_text(text, environ, NOW)
    assert result.problems == ()
    return result


@pytest.mark.parametrize("rules", ["[always]", "[{dates: {first: 12-24, last: 12-26}}, always]"])
def test_always_in_a_list_is_always(rules):
    text = "dryRun: false\nwindows: {allow: RULES}\npolicies: [{POLICY, windows: {allow: RULES}}]"
    text = text.replace("POLICY", POLICY)
    configuration = loaded(text.replace("RULES", rules)).configuration
    for windows in (configuration.windows, configuration.policies[0].windows):
        assert opening(windows, NOW) == Opening(True, ("always open",), None)
    jsonschema.validate(yaml.safe_load(text.replace("RULES", rules)), json_schema())


def test_a_wrong_rule_beside_always_is_reported():
    result = load_text(SMALL + "windows: {allow: [always, {weekli: {}}]}", {}, NOW)
    assert [problem.path for problem in result.problems] == ["windows.allow[1].weekli"]


def test_always_denies_nothing():
    result = load_text(SMALL + "windows: {deny: [always]}", {}, NOW)
    assert [problem.path for problem in result.problems] == ["windows.deny[0]"]


@pytest.mark.parametrize("text", ["123", "true", "1.5", "[prod]", "a: b", "*prod", "@home"])
def test_string_variables_need_no_quotes(text):
    configuration = loaded(SMALL, CHAOSD_CLUSTER=text, CHAOSD_SEED=text).configuration
    assert (configuration.cluster, configuration.seed) == (text, text)


def test_the_opt_in_value_needs_no_quotes_and_false_is_still_refused():
    assert loaded(SMALL, CHAOSD_OPT_IN__VALUE="true").configuration.opt_in == OptIn()
    for text in ("false", "False"):
        assert load_text(SMALL, {"CHAOSD_OPT_IN__VALUE": text}, NOW).configuration is None


def test_a_policy_for_pods_may_name_no_clusters():
    empty = loaded(f"policies: [{{{POLICY}, clusters: []}}]")
    assert empty.configuration == loaded(SMALL).configuration


@pytest.mark.parametrize(
    ("workload", "namespace", "codes"),
    [
        ("enabled", None, []),
        (None, "enabled", []),
        ("false", "enabled", ["vetoed"]),
        ("disabled", "enabled", ["vetoed"]),
        ("true", None, ["vetoed", "notOptedIn"]),
    ],
)
def test_the_usual_label_may_have_another_value(workload, namespace, codes):
    opt_in = loaded(SMALL + "optIn: {value: enabled}").configuration.opt_in

    def labels(value):
        return OptInState({"chaosd.io/enabled": value} if value else {})

    reasons = opt_in_reasons(opt_in, labels(workload), UNMARKED, labels(namespace))
    assert [reason.code for reason in reasons] == codes
