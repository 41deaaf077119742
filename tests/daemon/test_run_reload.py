"""A running daemon follows changes of its file, and halts."""

from pathlib import Path

import pytest

from chaosd.api_client.config_map import DEFAULT_NAME
from tests.daemon.child import Child
from tests.daemon.site import FILE, Site
from tests.daemon.together import together
from tests.loading.volume import Volume
from tests.support.scenes.cluster_side import NAMESPACE

pytestmark = pytest.mark.realtime


def mounted(site: Site) -> Volume:
    """The site's configuration as a ConfigMap volume."""
    (site.folder / "volume").mkdir()
    volume = Volume(site.folder / "volume")
    site.cluster.add("configmaps", {"metadata": {"name": DEFAULT_NAME, "namespace": NAMESPACE}})
    apply(site, volume, FILE)
    site.file = volume.path
    return volume


def apply(site: Site, volume: Volume, text: str) -> None:
    """Change the ConfigMap, and let the volume follow. Nothing is killed while the two differ."""
    with site.cluster.edit("configmaps", NAMESPACE, DEFAULT_NAME) as config_map:
        config_map["data"] = {volume.path.name: text}
    volume.publish(text)


def nothing_new(site: Site, child: Child, code: str, slots: int = 3) -> None:
    """Once a slot was skipped for this reason, nothing is killed in those that follow."""
    skipped = child.count("attempt ended", code)
    child.until(lambda: child.count("attempt ended", code) > skipped)
    struck = len(site.removals())
    child.until(lambda: child.count("attempt ended", code) > skipped + slots)
    assert len(site.removals()) == struck


def something_new(site: Site, child: Child) -> None:
    """Chaos goes on."""
    struck = len(site.removals())
    child.until(lambda: len(site.removals()) > struck)


def a_bad_configuration_stops_nothing_but_kills(folder: Path) -> None:
    """The volume is swapped as the kubelet does. While the file is bad nothing is killed, a metric
    and an Event say so, what was killed is still observed; a good one fixes it, without a
    restart."""
    with Site(folder) as site:
        volume = mounted(site)
        with Child(site) as child:
            something_new(site, child)
            apply(site, volume, FILE.replace("policies", "polices"))
            child.until(lambda: child.metric("chaosd_configuration_valid") == 0)
            nothing_new(site, child, "configurationInvalid")
            child.until(lambda: site.events(reason="ConfigurationInvalid"))
            (event,) = site.events(reason="ConfigurationInvalid")
            assert event["involvedObject"]["name"] == "chaosd-ledger"
            assert event["type"] == "Warning"
            assert "polices" in event["message"]
            killed = [intent.id for intent in site.intents(result="killed")]
            child.until(lambda: all(site.intents(id=item, verdict="recovered") for item in killed))
            assert "polices" in child.get("/").text
            assert child.get("/healthz").status_code == 200
            apply(site, volume, FILE + "cluster: renamed\n")
            something_new(site, child)
            child.until(lambda: child.metric("chaosd_configuration_valid") == 1)
            child.until(lambda: site.events(reason="ConfigurationLoaded"))
            assert len(site.events(reason="ConfigurationInvalid")) == 1
            child.terminate()
            assert child.wait() == 0
        assert child.count("leading") == 1
        assert site.broken() == []


SCENARIOS = (a_bad_configuration_stops_nothing_but_kills,)


def test_a_running_daemon_follows_reloads_and_halts(tmp_path: Path) -> None:
    """Each of the scenarios above, on a cluster of its own."""
    together(tmp_path, *SCENARIOS)
