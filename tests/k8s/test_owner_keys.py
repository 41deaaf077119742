"""The reader of what owners write is lenient, except where that would permit a kill."""

from itertools import combinations

import pytest

from chaosd.k8s import owner_keys as keys
from chaosd.k8s.meta import LONG_AGO, ObjectMeta
from chaosd.k8s.owner_errors import MAX_LOOKALIKES, errors_of
from chaosd.k8s.owner_keys import has_consent, read_key
from chaosd.k8s.owner_values import (
    ServicePort,
    parse_list,
    parse_local_service_port,
    parse_service_port,
)
from chaosd.k8s.pods import Pod
from chaosd.k8s.workloads import PodTemplate, TemplateMeta, Workload, WorkloadSpec


def annotated(own: dict[str, str], template: dict[str, str] | None = None) -> Workload:
    spec = WorkloadSpec(template=PodTemplate(TemplateMeta(annotations=template)))
    return Workload(ObjectMeta("db", LONG_AGO, "shop", annotations=own), spec)


def test_a_value_is_trimmed_and_read_from_the_workload_or_else_its_template() -> None:
    template = {keys.WITNESS: " b:80\n"}
    assert read_key(annotated({keys.WITNESS: "a:80\n"}, template), keys.WITNESS) == "a:80"
    assert read_key(annotated({}, template), keys.WITNESS) == "b:80"
    assert read_key(annotated({}), keys.WITNESS) is None


def test_a_pod_counts_as_a_template() -> None:
    annotations = {keys.WITNESS_FOR: "sts/db\n", keys.ALLOW_DATA_LOSS: "true"}
    pod = Pod(ObjectMeta("db-0", LONG_AGO, annotations=annotations))
    assert read_key(pod, keys.WITNESS_FOR) == "sts/db"
    assert read_key(pod, keys.ALLOW_DATA_LOSS) is None


def test_cutting_a_long_value_never_makes_it_valid() -> None:
    workload = annotated({keys.MIN_GAP: "1d" + " " * 5000 + "x"})
    assert len(read_key(workload, keys.MIN_GAP) or "") == keys.MAX_LENGTH + 1


@pytest.mark.parametrize("key", [keys.ALLOW_OUTAGE, keys.ALLOW_DATA_LOSS])
def test_a_consent_has_one_value_and_one_place(key: str) -> None:
    assert has_consent(annotated({key: "true"}), key)
    assert not has_consent(annotated({}, {key: "true"}), key)
    for value in ("true\n", " true", "True", "yes", ""):
        assert not has_consent(annotated({key: value}), key)


@pytest.mark.parametrize(
    "text",
    [
        "data/pg:sql",
        "pg.data.svc:sql",
        "PG.data.svc.cluster.local:sql\n",
        "pg.data.svc.cluster.local.:sql",
    ],
)
def test_a_service_has_several_spellings(text: str) -> None:
    assert parse_service_port(text) == ServicePort("data", "pg", "sql")
    assert parse_local_service_port(text, "data") == ServicePort("data", "pg", "sql")
    assert parse_local_service_port(text, "shop") is None


@pytest.mark.parametrize(
    "text",
    ["", "pg", "pg.data:1", "pg.data.svc.clusterset.local:1", "pg-0.pg.data.svc:1", "a/b/c:1"],
)
def test_a_name_that_may_be_something_else_is_no_service(text: str) -> None:
    assert parse_service_port(text) is None


@pytest.mark.parametrize(
    "text",
    [
        '["*:443", "dns", "[fd00::1]:53"]',
        "[*:443, 'dns', [fd00::1]:53]",
        '- "*:443"\n- dns\n- [fd00::1]:53\n',
        "*:443; DNS;[fd00::1]:53, dns",
    ],
)
def test_a_list_has_several_spellings(text: str) -> None:
    assert parse_list(text) == ["*:443", "dns", "[fd00::1]:53"]


@pytest.mark.parametrize("key", keys.TABLE)
def test_any_two_wrong_or_missing_letters_are_noticed(key: str) -> None:
    for first, second in combinations(range(len(key)), 2):
        for letter in ("", "z"):
            typo = key[:first] + letter + key[first + 1 : second] + letter + key[second + 1 :]
            [error] = errors_of(annotated({typo: "x"}))
            assert "typo" in error.text
            assert error.spares is (keys.TABLE[key].effect is keys.Effect.RESTRICTS)


def test_the_keys_of_other_tools_and_of_chaosd_itself_are_no_errors() -> None:
    others = (
        "chaoskube.io/enabled",
        "litmuschaos.io/chaos",
        "chaos-mesh.org/inject",
        "dapr.io/enabled",
        "kube-monkey/enabled",
        "sandbox.chaosd.io/lease",
    )
    assert errors_of(annotated(dict.fromkeys((*others, *keys.OWN_KEYS), "false"))) == []


def test_a_flood_of_keys_is_cut_short_and_hides_no_guard() -> None:
    errors = errors_of(annotated({f"chaosd.io/{number}": "" for number in range(10_000)}))
    assert [error.spares for error in errors] == [False] * MAX_LOOKALIKES + [True]


def test_many_keys_that_only_share_letters_with_the_prefix_are_no_flood() -> None:
    assert errors_of(annotated({f"nvidia.com/mig-{number}": "1" for number in range(200)})) == []


def test_two_swaps_in_the_prefix_are_noticed() -> None:
    for places in combinations(range(0, len(keys.PREFIX), 3), 2):
        letters = list(keys.WITNESS)
        for at in places:
            letters[at + 1], letters[at + 2] = letters[at + 2], letters[at + 1]
        assert [error.key for error in errors_of(annotated({"".join(letters): "x"}))] == [
            keys.WITNESS
        ]
