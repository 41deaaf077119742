"""Deployed chaosd when its ConfigMap changes or its ledger is deleted."""

from pathlib import Path

import yaml

from tests.contract.manifests import OPT_IN, Json, deployment
from tests.contract.site import Site
from tests.real.control_plane import ControlPlane
from tests.real.deployed import Deployed, live, policy
from tests.support.waiting import until

BAD = """
dryRun: perhaps
windows: {allow: always}
policies:
  - {name: web, target: pod, action: evict, schedule: {every: 0s}, colour: red}
"""


def test_configuration_changes_are_followed(
    real: Site, control_plane: ControlPlane, tmp_path: Path
) -> None:
    """A bad one kills nothing and stops nothing else, and says its errors; with a good one, a
    dry run first, it goes on, all without a restart."""
    place = real.namespace()
    place.workload("deployments", deployment("held", 2))
    # Its pods can't go, so its kill stays without a verdict until they are released.
    held = [place.held(pod)["metadata"]["name"] for pod in place.pods("held")]
    place.workload("deployments", deployment("free", 2, labels=OPT_IN))
    config = live(policy(place.name))
    chaosd = Deployed(real, control_plane, tmp_path, config)
    with chaosd.daemon() as daemon:
        until(lambda: chaosd.recovered("/free"), daemon)
        place.patch("deployments", "held", {"metadata": {"labels": OPT_IN}})
        (waiting,) = until(lambda: chaosd.killed("/held"), daemon)
        chaosd.edit(BAD)
        (output,) = until(
            lambda: daemon.said("the configuration is invalid: nothing new is killed")
        )
        assert len(output["problems"]) == 3, output
        for word in ("dryRun", "every", "colour"):
            assert any(word in problem for problem in output["problems"])
        # What was under way when the file was read has ended before the next one begins.
        until(lambda: skipped(daemon.lines, "configurationInvalid"), daemon)
        before = chaosd.struck()
        until(lambda: daemon.metric("chaosd_configuration_valid") == 0, daemon)
        assert not chaosd.recovered("/held")
        for name in held:
            place.release(name)
        until(lambda: waiting.id in {item.id for item in chaosd.recovered()}, daemon)
        seen = len(skipped(daemon.lines, "configurationInvalid"))
        until(lambda: len(skipped(daemon.lines, "configurationInvalid")) > seen + 1, daemon)
        assert chaosd.struck() == before
        reasons = until(lambda: told(chaosd), daemon)
        assert "ConfigurationInvalid" in reasons

        chaosd.edit(yaml.safe_dump({**config, "dryRun": True}))
        until(lambda: [intent for intent in chaosd.intents() if intent.dry_run], daemon)
        assert chaosd.struck() == before
        chaosd.edit(yaml.safe_dump(config))
        until(lambda: len(chaosd.struck()) > len(before), daemon)
        until(lambda: daemon.metric("chaosd_configuration_valid") == 1, daemon)
        assert daemon.process.poll() is None
    assert chaosd.denied() == []


def skipped(lines: list[Json], code: str) -> list[Json]:
    """The attempts that were skipped for a reason."""
    ended = (line for line in lines if line["event"] == "attempt ended")
    return [
        item for item in ended if code in {reason["code"] for reason in item.get("reasons", ())}
    ]


def told(chaosd: Deployed) -> set[str]:
    """What Events say of chaosd's own pod, as `kubectl describe pod` shows it."""
    about = f"involvedObject.name={chaosd.pods[0]}"
    events = chaosd.home.admin.ok("GET", chaosd.home.path("events"), fieldSelector=about)["items"]
    return {event["reason"] for event in events if event["source"].get("component") == "chaosd"}


def test_the_ledger_is_deleted(real: Site, control_plane: ControlPlane, tmp_path: Path) -> None:
    """chaosd starts a new one, and kills nothing until somebody says `resume` in the pod."""
    place = real.namespace()
    place.workload("deployments", deployment("web", 2, labels=OPT_IN))
    chaosd = Deployed(real, control_plane, tmp_path, live(policy(place.name)))
    with chaosd.daemon() as daemon:
        until(chaosd.recovered, daemon)
        chaosd.kubectl("delete", "configmap", "chaosd-ledger")
        daemon.says("the ledger is lost: beginning a new one")
        before = chaosd.struck()
        until(lambda: skipped(daemon.lines, "halted"), daemon)
        assert chaosd.struck() == before
        code, words = chaosd.say("resume")
        assert code == 0, words
        until(chaosd.recovered, daemon)
        assert len(chaosd.struck()) > len(before)
    assert chaosd.denied() == []
