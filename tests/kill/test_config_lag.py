"""Nothing is killed while the mounted file lags behind its ConfigMap, and nothing else waits."""

from base64 import b64encode
from collections.abc import Callable
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from chaosd.daemon.config_lag import LagWatch
from chaosd.kill.lead import ACTIVITY, Activity
from chaosd.ledger.ledger import Result, StepState
from chaosd.loading.load import FileSettings
from chaosd.outputs.status import current_status
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.pods import START
from tests.support import scenarios
from tests.support.consent import TO_LOST_JOBS, TO_OUTAGE
from tests.support.sandbox import Denial
from tests.support.scenes import drains
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.freezes import is_frozen
from tests.support.scenes.helper_side import HELPERS, helpers, lost
from tests.support.scenes.process import Hook, Process
from tests.support.scenes.scene import LEDGER, Scene, codes, only

NAME = "chaosd-config"
KEY = "chaosd.yaml"
EVICT = f"""
dryRun: false
pauseAfterOutage: 0s
windows: {{allow: always}}
helper: {{namespace: {HELPERS}, image: "chaosd@sha256:{"0" * 64}"}}
policies:
  - {{name: web, target: pod, action: evict, schedule: {{every: 1h}}, select: {{minAge: 0s}}}}
"""
FREEZE = EVICT.replace("evict", "freeze, hold: 30s")
DRAIN = EVICT.replace("pod, action: evict", "node, action: drain, hold: 30s")
PARTIAL_DRAIN = DRAIN.replace("drain,", "drain, node: {partial: true},")


def with_blackout(text: str) -> str:
    return text.replace("always", "always, deny: [{dates: {first: 2026-03-01, last: 2026-03-31}}]")


def with_comment(text: str) -> str:
    return f"{text}# reviewed\n"


def web(cluster: Cluster) -> None:
    scenarios.namespace(cluster, HELPERS)
    consent = TO_OUTAGE | TO_LOST_JOBS
    scenarios.deployment(cluster, "shop", "web", 3, opt_in=True, annotations=consent)


def web_on_a_node(cluster: Cluster) -> None:
    scenarios.node(cluster, "n1", zone="a", opt_in=True)
    cordon(cluster)
    cordon(cluster, "n1", on=False)
    web(cluster)
    scenarios.settle(cluster)
    scenarios.node(cluster, "n2", zone="a")


@dataclass
class Installation:
    """A ConfigMap, and a volume that changes only when the test plays the kubelet."""

    scene: Scene
    folder: Path
    name: str = NAME

    def __post_init__(self) -> None:
        self._versions = count()
        self.scene.cluster.add(
            "configmaps", {"metadata": {"name": self.name, "namespace": "chaosd"}}
        )
        (self.folder / KEY).symlink_to(f"..data/{KEY}")

    def apply(self, text: str, key: str = KEY) -> None:
        with self.scene.cluster.edit("configmaps", "chaosd", self.name) as item:
            item["data"] = {key: text}

    def deliver(self, text: str) -> None:
        version = self.folder / f"..2027_{next(self._versions)}"
        version.mkdir()
        (version / KEY).write_text(text)
        (self.folder / "..data").unlink(missing_ok=True)
        (self.folder / "..data").symlink_to(version.name)

    def lead(self, file: Path | None = None, **options: Any) -> Process:
        settings = FileSettings(file or self.folder / KEY, {}, self.scene.now)
        return self.scene.leader(settings=settings, without=("plan",), **options)


def install(
    folder: Path, text: str = EVICT, fill: Callable[[Cluster], None] = web, name: str = NAME
) -> Installation:
    installed = Installation(Scene(fill=fill), folder, name)
    installed.apply(text)
    installed.deliver(text)
    return installed


def test_a_blackout_stops_kills_before_and_after_it_arrives(tmp_path: Path) -> None:
    installed = install(tmp_path)
    process = installed.lead()
    installed.apply(with_blackout(EVICT))
    assert codes(process.attempt()) == {Code.CONFIGURATION_CHANGED}
    installed.deliver(with_blackout(EVICT))
    assert codes(process.attempt()) == {Code.CONFIGURATION_CHANGED}  # it isn't reloaded yet
    process.step("reload")
    assert codes(process.attempt()) == {Code.WINDOW_CLOSED}
    assert [*installed.scene.ledger().all_intents()] == []


def test_kills_go_on_once_an_ordinary_change_has_arrived(tmp_path: Path) -> None:
    installed = install(tmp_path)
    process = installed.lead()
    installed.apply(with_comment(EVICT))
    assert process.attempt().result == "skipped"
    installed.deliver(with_comment(EVICT))
    process.step("reload")
    assert current_status(process.context).can_kill
    assert process.attempt().result == Result.KILLED


@pytest.mark.parametrize(
    ("change", "has_arrived", "code"),
    [
        (with_blackout, False, Code.CONFIGURATION_CHANGED),
        (with_blackout, True, Code.WINDOW_CLOSED),
        (with_comment, True, None),
    ],
    ids=["lagging", "not reloaded", "harmless"],
)
def test_a_change_after_the_reservation(
    tmp_path: Path, change: Callable[[str], str], has_arrived: bool, code: Code | None
) -> None:
    installed = install(tmp_path)

    def upgrade() -> None:
        installed.apply(change(EVICT))
        if has_arrived:
            installed.deliver(change(EVICT))

    reservation = Hook(f"PATCH {LEDGER}", upgrade, on_request=None)
    process = installed.lead(through=reservation)
    reservation.arm(on_request=1)
    assert process.attempt().result == (Result.REFUSED if code else Result.KILLED)
    assert code is None or only(installed.scene).steps[0].detail.endswith(f"[{code}]")
    assert len(lost(installed.scene)) == (0 if code else 1)


@pytest.mark.parametrize(
    ("status", "code", "words"),
    [
        (403, Code.FORBIDDEN, "--verb=get --resource=configmaps --resource-name=chaosd-config"),
        (404, Code.UNREADABLE, "can't read ConfigMap chaosd-config"),
        (500, Code.UNREADABLE, "can't read ConfigMap chaosd-config"),
    ],
)
def test_nothing_is_killed_while_the_config_map_is_unreadable(
    tmp_path: Path, status: int, code: Code, words: str
) -> None:
    installed = install(tmp_path)
    process = installed.lead()
    installed.scene.fault(do="status", path=NAME, status=status)
    (reason,) = process.attempt().reasons
    assert (reason.code, words in reason.detail) == (code, True)


def test_a_file_that_is_no_utf_8_is_compared_with_the_binary_data(tmp_path: Path) -> None:
    installed = install(tmp_path)
    content = EVICT.encode("utf-16")
    (tmp_path / KEY).write_bytes(content)
    with installed.scene.cluster.edit("configmaps", "chaosd", NAME) as item:
        item |= {"data": None, "binaryData": {KEY: b64encode(content).decode()}}
    assert installed.lead().attempt().result == Result.KILLED


@pytest.mark.parametrize("text", [DRAIN, PARTIAL_DRAIN], ids=["full", "partial"])
@pytest.mark.parametrize("change", [with_comment, with_blackout])
def test_a_drain_waits_for_the_change(
    tmp_path: Path, text: str, change: Callable[[str], str]
) -> None:
    installed = install(tmp_path, text, web_on_a_node)
    scene = installed.scene
    assert installed.lead().attempt().result == "begun"
    installed.apply(change(text))
    scene.run(90)
    assert (len(only(scene).steps), lost(scene)) == (1, [])
    installed.deliver(change(text))
    scene.run(120)
    has_evicted = any(step.state is StepState.KILLED for step in only(scene).steps)
    assert (has_evicted, drains.taints(scene)) == (change is with_comment, [])


@pytest.mark.parametrize("seconds", [0, 20], ids=["while it waits", "in its hold"])
def test_a_node_returns_although_the_change_never_arrives(tmp_path: Path, seconds: int) -> None:
    installed = install(tmp_path, DRAIN, web_on_a_node)
    scene = installed.scene
    installed.lead().attempt()
    if seconds:
        scene.run(seconds)
    assert drains.taints(scene)
    installed.apply(with_comment(DRAIN))
    scene.run(only(scene).deadline + 5)
    assert drains.taints(scene) == []


def test_a_freeze_is_thawed_in_time_although_the_change_never_arrives(tmp_path: Path) -> None:
    installed = install(tmp_path, FREEZE)
    scene = installed.scene
    installed.lead().attempt()
    scene.run(8)
    installed.apply(with_comment(FREEZE))
    scene.run(10)
    assert is_frozen(scene)
    scene.run(25)
    assert (is_frozen(scene), only(scene).owes_thaw) == (False, False)


def test_a_helper_that_has_yet_to_start_is_called_off(tmp_path: Path) -> None:
    installed = install(tmp_path, FREEZE)
    scene = installed.scene
    installed.lead().attempt()
    with scene.cluster.edit("pods", HELPERS, *helpers(scene)) as pod:
        pod["metadata"].setdefault("annotations", {})[START] = "20"
    installed.apply(with_blackout(FREEZE))
    scene.run(30)
    assert not scene.cluster.freezer.log


def test_the_status_and_the_lease_show_a_difference_without_an_attempt(tmp_path: Path) -> None:
    installed = install(tmp_path)
    process = installed.lead()
    watch = LagWatch(process.context)
    installed.apply(with_comment(EVICT))
    watch.step()
    installed.scene.run(10)
    status = current_status(process.context)
    assert (status.can_kill, status.why_not) == (False, Code.CONFIGURATION_CHANGED)
    lease = process.context.lease.read()
    assert lease
    assert Activity.read(lease.annotations[ACTIVITY]).lag == status.obstacles[0].reason
    installed.apply(EVICT)
    watch.step()
    assert current_status(process.context).can_kill


def test_a_file_outside_the_volume_is_not_compared(tmp_path: Path) -> None:
    installed = install(tmp_path)
    (tmp_path / "own.yaml").write_text(with_comment(EVICT))
    assert installed.lead(tmp_path / "own.yaml").attempt().result == Result.KILLED


def add_own_pod(installed: Installation, volume: dict[str, Any], *more_mounts: Path) -> None:
    mounts = [{"name": "config", "mountPath": f"{installed.folder}/"}]
    mounts += [{"name": "other", "mountPath": str(path), "subPath": KEY} for path in more_mounts]
    volumes = [{"name": "other", "configMap": {"name": "other"}}, {"name": "config", **volume}]
    cluster = installed.scene.cluster
    spec = {"container": {"volumeMounts": mounts}, "pod_spec": {"volumes": volumes}}
    scenarios.pod(cluster, "chaosd", "chaosd-0", **spec)


def test_the_pod_says_which_config_map_and_key_it_mounts(tmp_path: Path) -> None:
    installed = install(tmp_path, name="mine")
    items = [{"key": "production", "path": KEY}]
    add_own_pod(installed, {"configMap": {"name": "mine", "items": items}})
    process = installed.lead(pod="chaosd-0")
    installed.apply(with_blackout(EVICT), "production")
    assert "ConfigMap mine has a change" in process.attempt().reasons[0].detail
    installed.apply(EVICT, "production")
    assert process.attempt().result == Result.KILLED


@pytest.mark.parametrize("is_secret", [True, False], ids=["a Secret", "mounted over"])
def test_a_file_that_comes_from_elsewhere_is_not_compared(tmp_path: Path, is_secret: bool) -> None:
    installed = install(tmp_path)
    if is_secret:
        add_own_pod(installed, {"secret": {"secretName": "mine"}})
    else:
        add_own_pod(installed, {"configMap": {"name": NAME}}, tmp_path / KEY)
    installed.apply(with_comment(EVICT))
    assert installed.lead(pod="chaosd-0").attempt().result == Result.KILLED


@pytest.mark.parametrize(("name", "result"), [("mine", "skipped"), ("", "killed")])
def test_a_pod_that_may_not_read_itself_goes_by_its_variable(
    tmp_path: Path, name: str, result: str
) -> None:
    installed = install(tmp_path, name="mine")
    installed.scene.sandbox.api.access.deny(Denial("get", "", "pods", "chaosd"))
    installed.apply(with_comment(EVICT))
    ended = installed.lead(pod="chaosd-0", config_map=name).attempt()
    assert ended.result == result
    assert all("ConfigMap mine has a change" in reason.detail for reason in ended.reasons)
    # A request that is denied would be an alarm in the audit log.
    assert [asked.path for asked in installed.scene.asked() if asked.status == 403] == []
