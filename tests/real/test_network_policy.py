"""The NetworkPolicy that ``explain`` prints, with real kubectl."""

import json
import subprocess

import yaml

from tests.daemon.asked import print_awkward_policy
from tests.real.control_plane import binary, running_control_plane


def test_the_api_server_stores_it_as_printed(tmp_path) -> None:
    printed, _ = print_awkward_policy()
    with running_control_plane(controllers=False) as plane:
        kubectl = [binary("kubectl"), f"--kubeconfig={plane.kubeconfig}", f"--cache-dir={tmp_path}"]
        subprocess.run([*kubectl, "create", "namespace", "shop"], check=True)
        command = [*kubectl, "apply", "-ojson", "-f-"]
        done = subprocess.run(command, input=printed, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    assert json.loads(done.stdout)["spec"] == yaml.safe_load(printed)["spec"]
