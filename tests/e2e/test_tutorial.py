"""The commands of docs/tutorial.md, run in their order."""

import json
import re
import shlex
import subprocess
from functools import partial
from pathlib import Path

import yaml

from tests.e2e.cluster import PATIENCE, Cluster
from tests.e2e.manifests import NGINX, Json, Workload
from tests.e2e.release import Release
from tests.e2e.scraping import scraping
from tests.support.waiting import until
from tests.tools.monitoring.expressions import of_panel
from tests.tools.reference.blocks import read_blocks

ROOT = Path(__file__).parents[2]
WEB = Workload("web")
WEAKNESSES = {"dropsConnections", "readyTooEarly"}
NGINX_OF_THE_PAGE = "nginx -g 'daemon off;'"
NOT_RUN = ("text", "console", "promql")


class Tutorial:
    """Follows the page in a folder of its own.

    It replaces only the namespaces and the images, and keeps the pods off the spare node. It
    leaves out the commands that keep running: tests/cli/test_simple_job.py covers their step.
    """

    def __init__(self, chaosd: Release, folder: Path) -> None:
        self._chaosd = chaosd
        self._cluster = chaosd.cluster
        self._folder = folder
        self._script = ""
        self._kills = 0
        blocks = read_blocks(ROOT / "docs" / "tutorial.md")
        self.remaining = [block for block in blocks if block.language not in NOT_RUN]
        (folder / "deploy").symlink_to(ROOT / "deploy")

    def run_through(self, command: str) -> str:
        """Go on to the next block that has this command, run it too, and return its output."""
        self._advance_to(command)
        return self._run().stdout

    def attempt(self) -> None:
        """Go on to the next attempt, and repeat it while chaosd skips it."""
        self._advance_to("chaosd attempt")
        self._repeat_while_skipped()

    def kill_again(self) -> Json:
        self._repeat_while_skipped()
        return self.wait_for_verdict()

    def wait_for_verdict(self) -> Json:
        """Wait until the last real kill is judged and measured, and return it from the history."""
        self._kills += 1
        results = self._chaosd.wait_for_log("result reported", self._kills, result="killed")
        intent = results[-1]["intent"]
        self._chaosd.wait_for_log("showed", intent=intent)  # it comes seconds after the verdict
        verdict = partial(self._chaosd.wait_for_verdict, intent)
        until(lambda: verdict()["killResult"] != "pending", "the result", PATIENCE)
        return verdict()

    def _advance_to(self, command: str) -> None:
        while True:
            block = self.remaining.pop(0)
            text = self._substitute(block.text)
            if block.language == "yaml":
                self._save(text)
                continue
            assert block.language == "sh", f"line {block.line}: neither yaml, sh nor text"
            self._script = text
            if command in block.text:
                return
            self._run()

    def _repeat_while_skipped(self) -> None:
        """With --verdict, a kill that didn't pass exits 3 or 4."""
        until(lambda: self._run(check=False).returncode in (0, 3, 4), self._script)

    def _run(self, *, check: bool = True) -> subprocess.CompletedProcess[str]:
        script = f"cd {shlex.quote(str(self._folder))}\n{self._script}"
        done = self._cluster.run("sh", "-ec", script, check=check)
        print(f"$ {self._script}{done.stdout}{done.stderr}")
        return done

    def _substitute(self, text: str) -> str:
        repository, _, tag = self._cluster.image.rpartition(":")
        affinity = shlex.quote(json.dumps(self._cluster.steady_affinity))
        flags = f"{repository} --set-string image.tag={tag} --set-json affinity={affinity}"
        text = re.sub(r"(-n|namespace) chaosd\b", rf"\1 {self._chaosd.namespace}", text)
        text = text.replace("/namespaces/chaosd/", f"/namespaces/{self._chaosd.namespace}/")
        text = re.sub(r"\bshop\b", self._chaosd.shop, text)
        return text.replace("registry.example/chaosd", flags)

    def _save(self, text: str) -> None:
        """Write a block to the file that its first line names."""
        name = text.splitlines()[0].removeprefix("# ")
        if "kind: Deployment" in text:
            manifests = list(yaml.safe_load_all(text))
            (deployment,) = (item for item in manifests if item["kind"] == "Deployment")
            pod = deployment["spec"]["template"]["spec"]
            pod["affinity"] = self._cluster.steady_affinity
            container = pod["containers"][0]
            *shell, script = container["command"]
            assert NGINX_OF_THE_PAGE in script
            command = [*shell, script.replace(NGINX_OF_THE_PAGE, shlex.join(NGINX))]
            container.update(image=self._cluster.workload_image, command=command)
            text = yaml.safe_dump_all(manifests)
        (self._folder / name).write_text(text)


def weaknesses_of(kill: Json) -> set[str]:
    return {weakness["code"] for weakness in kill.get("shown", {}).get("weaknesses", ())}


def follow_the_schedule(tutorial: Tutorial, chaosd: Release, folder: Path) -> None:
    """A kill that nobody asked for reaches the counter and the dashboard, and the alert fires."""
    asked_for = len(chaosd.kills())
    tutorial.run_through("every: 1m")
    scheduled = tutorial.wait_for_verdict()["id"]
    metrics = tutorial.run_through("/proxy/metrics")
    [count] = re.findall(r'result="killed".*} (\S+)', metrics)
    assert float(count) > asked_for
    table = of_panel("Recent kills A").asked
    folder.mkdir()
    with scraping(chaosd, folder) as prometheus:
        until(
            lambda: scheduled in {row["metric"]["kill_id"] for row in prometheus.query(table)},
            "the scheduled kill in the dashboard's table",
            PATIENCE,
        )
        alert = 'ALERTS{alertname="ChaosdKillFailed", alertstate="firing", workload="web"}'
        until(lambda: prometheus.query(alert), alert, PATIENCE)


def test_the_tutorial_leads_from_the_installation_to_a_fixed_weakness(
    cluster: Cluster, chaosd: Release, tmp_path: Path
) -> None:
    shop = chaosd.shop
    tutorial = Tutorial(chaosd, tmp_path)
    tutorial.run_through("helm upgrade --install")
    chaosd.wait_for_rollout()
    first_pods = cluster.pod_uids(shop, WEB)
    assert WEB.key(shop) in tutorial.run_through("chaosd explain")
    tutorial.attempt()
    until(lambda: "ChaosDryRun" in cluster.event_reasons(shop), "a dry run")
    assert cluster.pod_uids(shop, WEB) == first_pods

    tutorial.run_through("helm upgrade")
    chaosd.wait_for_log("loaded the configuration")
    tutorial.attempt()
    kill = tutorial.wait_for_verdict()
    if weaknesses_of(kill) != WEAKNESSES:  # the page says to repeat the step on a busy node
        kill = tutorial.kill_again()
    assert (kill["killResult"], weaknesses_of(kill)) == ("notSurvived", WEAKNESSES)
    report = tutorial.run_through("chaosd report")
    assert "NOT SURVIVED" in report

    tutorial.run_through("--patch-file")
    _, *patch = (tmp_path / "fix.yaml").read_text().splitlines()
    # The report's httpGet goes on with a header, and has quotes.
    unquoted = report.replace('"', "")
    assert [line for line in patch if line.strip().removesuffix("}") not in unquoted] == []
    cluster.pod_uids(shop, WEB)
    tutorial.attempt()
    kill = tutorial.wait_for_verdict()
    if kill["killResult"] == "notMeasured":  # a busy node again
        kill = tutorial.kill_again()
    assert (kill["killResult"], weaknesses_of(kill)) == ("survived", set())

    follow_the_schedule(tutorial, chaosd, tmp_path / "prometheus")
    tutorial.run_through("helm uninstall")
    assert tutorial.remaining == []
