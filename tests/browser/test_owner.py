"""An owner goes from a failed kill to its patch, and on to a confirmed fix."""

from pathlib import Path

import yaml
from playwright.sync_api import Browser, expect

from chaosd.api_client.api import STRATEGIC
from chaosd.api_client.resources import DEPLOYMENTS
from chaosd.cli.sandbox import Stage
from chaosd.k8s.meta import Object
from tests.browser.stages import asked, staged
from tests.browser.visit import PATIENCE, Visitor, visiting
from tests.support.waiting import until

_WEB_ALONE = """
dryRun: false
pauseAfterOutage: 0s
windows: {allow: always}
limits: {perHour: 100, perDay: 1000}
policies:
  - name: web
    target: pod
    action: evict
    schedule: {every: 40s}
    select: {namespaces: [shop], names: "^web$", minAge: 10s}
    deadline: 90s
    cooldown: 20s
"""


def test_a_patch_has_its_command_and_its_fix_is_confirmed(browser: Browser, tmp_path: Path) -> None:
    file = tmp_path / "web.yaml"
    file.write_text(_WEB_ALONE)
    with staged(file, speed=5) as stage, visiting(browser, stage.address) as owner:
        page = owner.opened("/")
        page.locator("#recent a.fix").first.click(timeout=3 * PATIENCE)
        command = "kubectl -n shop patch deployment/web --patch-file fix.yaml"
        expect(page.locator("#fix").get_by_text(command)).to_be_visible(timeout=PATIENCE)
        patch = yaml.safe_load(page.locator("#fix pre").first.inner_text())
        stage.connection.api.patch(DEPLOYMENTS, "shop", "web", patch, Object, kind=STRATEGIC)
        page.goto("/")
        page.get_by_role("link", name="Fix confirmed").first.click(timeout=3 * PATIENCE)
        confirmed = page.get_by_text("Fix confirmed for shop/Deployment/web").first
        expect(confirmed).to_be_visible(timeout=PATIENCE)
        page.goto("/workloads")
        assert confirmed.is_visible()


def test_the_sandbox_has_risks_with_their_commands(own: Visitor, stage: Stage) -> None:
    until(stage.scan_for_risks, "a scan")
    assert asked(stage, "risks")["worst"]
    page = own.opened("/risks", java_script_enabled=False)
    assert page.get_by_text("--patch-file fix.yaml").count() > 0
