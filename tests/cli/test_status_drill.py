"""`chaosd status` has a line for the restore drill, and knows when its gate is closed."""

from chaosd.victims.etcd.drill.record import RECORD_NAME, DrillRecord
from chaosd.victims.etcd.drill.result import DrillResult, Outcome
from tests.cli.shop import Shop

FILE = """
restoreDrill: {gate: true}
policies:
  - {name: pods, target: pod, action: evict, schedule: {every: 1h}}
  - {name: nodes, target: node, action: drain, schedule: {every: 1h}}
"""


def find_gated(shop: Shop) -> list[str]:
    policies = shop.say("status", "--file", shop.file, "--output=json").json["policies"]
    return [policy["name"] for policy in policies if "restoreDrill" in str(policy["against"])]


def test_status_shows_the_restore_drill(shop: Shop) -> None:
    shop.write(shop.holding())
    shop.file.write_text(FILE)
    shop.cluster.add("configmaps", {"metadata": {"name": RECORD_NAME, "namespace": "chaosd"}})
    text = shop.say("status", "--file", shop.file).out
    assert "Restore drill NOT PASSED. No drill has reported a result yet." in text
    assert find_gated(shop) == ["nodes"]

    result = DrillResult(True, Outcome.GOOD, "It restores.", shop.now)
    DrillRecord(shop.connect().api, "chaosd").report(result)
    text = shop.say("status", "--file", shop.file).out
    assert "Restore drill passed, last result " in text
    assert find_gated(shop) == []
