"""Whatever a tenant writes into its objects, chaosd keeps working for everybody else."""

import random
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from chaosd.cli.commands import COMMANDS
from tests.years.decoders import fields_of, name_of, whole_object_decoders
from tests.years.hostile import (
    KINDS,
    LARGE,
    NOT_WRITABLE,
    SMALL,
    TEMPLATES,
    Add,
    Edit,
    edits_of,
    hostile_fields,
)
from tests.years.hostile_policies import POLICY_FIELDS
from tests.years.hostile_routes import ROUTE_FIELDS, ROUTE_KINDS
from tests.years.outputs import (
    NOT_ASKED,
    check_stored,
    check_text,
    measurements,
    questions,
    run_command,
)
from tests.years.tenant import TENANT, VICTIM, YearWithTenant, run_until
from tests.years.victims import HELPERS
from tests.years.year import lived

FIELDS = hostile_fields(*SMALL)
SCENES = 12
_ADMINS = "only an administrator can write it"
DECODED_KINDS: dict[str, tuple[str, ...] | str] = {
    "chaosd.k8s.meta.Event": ("Event",),
    "chaosd.tryout.installed._Event": ("Event",),
    "chaosd.api_client.listing.Selectable": ("Pod",),
    "chaosd.k8s.budgets.Budget": ("PodDisruptionBudget",),
    "chaosd.k8s.custom.CustomObject": ("Rollout",),
    "chaosd.k8s.custom._Spec": "its fields take any JSON",
    "chaosd.history.revision._Selector": "it parses the selectors of a workload's spread again",
    "chaosd.k8s.endpoints.EndpointSlice": ("EndpointSlice",),
    "chaosd.k8s.leases.Lease": ("Lease",),
    "chaosd.k8s.pods.Pod": ("Pod",),
    "chaosd.k8s.services.SelectingService": ("Service",),
    "chaosd.k8s.workloads.Workload": tuple(TEMPLATES),
    # A Lease stands for the metadata, which all kinds have.
    "chaosd.k8s.network_policies.NetworkPolicy": ("NetworkPolicy", "Lease"),
    "chaosd.measure.front_door.objects.Gateway": ("Gateway", "Lease"),
    "chaosd.measure.front_door.objects.HttpRoute": ("HTTPRoute", "Lease"),
    "chaosd.measure.front_door.objects.Ingress": ("Ingress", "Lease"),
    "chaosd.measure.service.services.Service": ("Service",),
    "chaosd.measure.service.services.ServiceSlice": ("EndpointSlice",),
    "chaosd.measure.traffic.namesakes._Slice": ("EndpointSlice",),
    "chaosd.measure.service.pod_as_written.Controller": (
        "ReplicaSet",
        "StatefulSet",
        "DaemonSet",
        "Job",
    ),
    "chaosd.risks.objects.Autoscaler": ("HorizontalPodAutoscaler",),
    "chaosd.risks.objects.ListedPod": ("Pod",),
    "chaosd.risks.objects.ScaledObject": ("ScaledObject",),
    "chaosd.risks.objects.Service": ("Service",),
    "chaosd.risks.objects.Workload": tuple(TEMPLATES),
    "chaosd.risks.blockers.survey._Workload": tuple(TEMPLATES),
    "chaosd.risks.zones.objects.Workload": tuple(TEMPLATES),
    "chaosd.k8s.nodes.Node": _ADMINS,
    "chaosd.api_client.cluster._Tainted": _ADMINS,
    "chaosd.k8s.pods.RuntimeClass": _ADMINS,
    "chaosd.k8s.volumes.PersistentVolume": _ADMINS,
    "chaosd.k8s.volumes.VolumeAttachment": _ADMINS,
    "chaosd.risks.objects.ApiService": _ADMINS,
    "chaosd.risks.objects.WebhookConfiguration": _ADMINS,
    "chaosd.risks.zones.objects.Node": _ADMINS,
    "chaosd.risks.zones.objects.PersistentVolume": _ADMINS,
    "chaosd.api_client.config_map._ConfigMap": "it is in chaosd's namespace",
    "chaosd.api_client.config_map._Pod": "it is chaosd's own pod",
    "chaosd.api_client.documents._Stored": "it is in chaosd's namespace",
    "chaosd.api_client.installation._ConfigMap": "it is in chaosd's namespace",
    "chaosd.api_client.installation._Deployment": "it is in chaosd's namespace",
    "chaosd.victims.etcd.drill.record._ConfigMap": "it is in chaosd's namespace",
    "chaosd.api_client.discovery._Document": "the API server writes it",
    "chaosd.api_client.api._Page": "the API server writes it",
    "chaosd.risks.files.kustomization.Kustomization": "it is a file",
}
"""The kinds that a decoder and its subclasses read, or why a tenant can't write them."""


def paths_in(value: Any, path: str) -> Iterator[str]:
    """The path of a value, and those of all its parts."""
    yield path
    if isinstance(value, Add):
        yield from paths_in(value.entries, path)
    elif isinstance(value, dict):
        for key, part in value.items():
            yield from paths_in(part, f"{path}.{key}")
    elif isinstance(value, list | tuple):
        for part in value[:10]:
            yield from paths_in(part, path)


def test_the_tenant_writes_every_field_that_chaosd_decodes() -> None:
    """A new field needs values in hostile.py, and a new decoder a line in DECODED_KINDS."""
    written: dict[str, set[str]] = {kind: set() for kind in (*KINDS, *ROUTE_KINDS, "NetworkPolicy")}
    for edit in edits_of([*hostile_fields(10, 2), *ROUTE_FIELDS, *POLICY_FIELDS]):
        steps = edit.field.path.split(".")
        paths = {".".join(steps[:end]) for end in range(1, len(steps))}
        for kind in edit.field.kinds:
            written[kind].update(paths, paths_in(edit.value, edit.field.path))
    missing = set()
    for decoder in whole_object_decoders():
        names = [name_of(base) for base in decoder.__mro__ if name_of(base) in DECODED_KINDS]
        is_metadata = name_of(decoder) == "chaosd.k8s.meta.Object"
        assert names or is_metadata, f"which kinds does {name_of(decoder)} read?"
        kinds = KINDS if is_metadata else DECODED_KINDS[names[0]]
        if not isinstance(kinds, str):
            paths = fields_of(decoder).difference(*(written[kind] for kind in kinds))
            missing |= {(kinds[0], path) for path in paths}
    excused = re.compile("|".join(NOT_WRITABLE))
    assert not [entry for entry in sorted(missing) if not excused.fullmatch(entry[1])]
    assert all(any(re.fullmatch(why, path) for _, path in missing) for why in NOT_WRITABLE)


def test_every_command_is_asked() -> None:
    assert {*questions([""] * 3), *NOT_ASKED} == set(COMMANDS)


def scene(number: int) -> list[Edit]:
    """Some values of each field. All scenes together have every value."""
    edits = []
    for index, field in enumerate(FIELDS):
        places = random.Random(index).sample(range(SCENES), SCENES)
        edits += [
            Edit(field, value)
            for position, value in enumerate(field.values)
            if places[position % SCENES] == number
        ]
    return edits


@pytest.mark.slow
@pytest.mark.parametrize("number", range(SCENES))
def test_kills_halts_and_answers_go_on_whatever_the_tenant_writes(
    number: int, tmp_path: Path
) -> None:
    """Values that would spare the tenant's pods are written only when a kill is under way."""
    edits = scene(number)
    harmless = [edit for edit in edits if not edit.field.stops]
    stopping = [edit for edit in edits if edit.field.stops]
    year = YearWithTenant(number, tmp_path)
    year.is_undisturbed = True
    for minute, at_once, later in (
        (0, harmless, stopping),  # pods
        (5, harmless, stopping),  # a drain
        (10, [], edits),  # another drain
        (15, harmless, stopping),  # a leader
        (20, harmless, stopping),  # a freeze
        (25, edits, []),  # pods again
        (30, harmless, stopping),  # a crash
        (35, harmless, stopping),  # a cut
    ):
        # Of two values in one field, the last one counts.
        year.strike(at_once[:: -1 if minute % 10 else 1], later[:: -1 if minute % 10 else 1])
        run_until(year, minute + 2)
        check_stored(year)
        year.strike([])  # while a workload hasn't recovered, no time can be skipped
        run_until(year, minute + 4)
    year.strike(edits)
    year.halt()
    year.check()
    year.expect_nothing_left()
    story = "\n".join(year.story)
    assert year.halted, story
    assert year.victims["shop"] == 2, story
    assert year.victims[TENANT] >= 3, story
    assert year.counts["nodes put back"], story


@pytest.mark.slow
def test_a_cut_ends_when_the_tenant_writes_everything_at_once(tmp_path: Path) -> None:
    """By itself: in a scene, the values in its Services often spare the pod."""
    year = YearWithTenant(0, tmp_path)
    year.is_undisturbed = True
    run_until(year, 34)
    year.strike([], scene(0))
    run_until(year, 38)
    check_stored(year)
    year.check()
    assert year.counts["cuts"] == 1
    assert not year.cluster.all("pods", HELPERS)


@pytest.mark.slow
def test_thousands_of_finalizers_on_a_victim_leave_room_for_a_halt(tmp_path: Path) -> None:
    """By themselves: in a scene, another value can end the recovery before they are noticed."""
    year = YearWithTenant(0, tmp_path)
    year.is_undisturbed = True
    field = next(field for field in hostile_fields(*LARGE) if field.path == "metadata.finalizers")
    year.strike([Edit(field, field.values[-1])])
    run_until(year, 2)
    check_stored(year)
    year.halt()
    assert year.halted
    assert "kept by its finalizer" in run_command(year, "history", {})


def settled_year(folder: Path) -> YearWithTenant:
    year = YearWithTenant(0, folder)
    year.pass_time(60)
    return year


@pytest.mark.slow
def test_no_value_breaks_the_preparation_of_a_service_check(tmp_path: Path) -> None:
    """One value at a time, so that none hides another."""
    year = settled_year(tmp_path)
    fixes = set()
    for edit in edits_of(FIELDS):
        if {"Pod", "Service", "EndpointSlice"}.intersection(edit.field.kinds):
            year.strike([edit])
            for fix in measurements(year, TENANT, VICTIM):
                check_text(year, f"a fix after {edit}", fix)
                fixes.add(fix)
    assert any("grpc" in fix or "httpGet" in fix for fix in fixes)


@pytest.mark.slow
def test_each_value_alone_can_be_scanned_and_explained(
    request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    """In a scene, a veto can hide what comes after it. All values only with `make walks`."""
    year = settled_year(tmp_path)
    edits = edits_of(FIELDS)
    for edit in edits[:: 1 if request.config.getoption("--walks") else 50]:
        year.tell(f"the tenant writes {edit}")
        year.api.write([edit])
        assert "shop/Deployment/web" in run_command(year, "explain", {})
        for command, options in (
            ("explain", {"target": f"{TENANT}/Deployment/{VICTIM}"}),
            ("explain", {"target": "Node/node-0"}),
            ("risks", {}),
            ("risks", {"zone": "each"}),
            ("blockers", {}),
        ):
            run_command(year, command, options)


@pytest.mark.slow
def test_every_promise_holds_beside_the_tenant(request: pytest.FixtureRequest) -> None:
    """With faults and people too: `python -m tests.years --tenant`."""
    is_thorough = request.config.getoption("--walks")
    for seed in range(1, 9) if is_thorough else (5,):
        counts = lived(seed, 3 if is_thorough else 0.4, YearWithTenant)
        assert counts["kills"]
        assert counts["values written"]
