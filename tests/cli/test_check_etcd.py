"""``chaosd check --cluster`` of a declared etcd cluster."""

from tests.cli.shop import Shop
from tests.victims.etcd.stub import Stub, http

CHECKED = """
seed: abc
etcd: [{{name: main, endpoints: ["{url}"]}}]
policies:
  - {{name: kill, target: etcd, action: kill, clusters: [main], schedule: {{every: 1d}}}}
"""


def test_an_unreachable_etcd_cluster_is_reported(shop: Shop) -> None:
    """With the reason, for people and for programs."""
    with Stub(http({"code": 3, "message": "etcdserver: user name is empty"}, 400)) as stub:
        shop.file.write_text(CHECKED.format(url=stub.url))
        answer = shop.say("check", shop.file, "--cluster")
        result = shop.say("check", shop.file, "--cluster", "-o", "json").json
    words = "authentication is on: set auth.username and auth.passwordFile"
    assert answer.code == 0
    assert f"etcd main: {stub.url}: {words} [etcdUnreadable]" in " ".join(answer.out.split())
    [cluster] = result["etcd"]
    assert cluster["cluster"] == "main"
    assert [reason["detail"] for reason in cluster["against"]] == [
        f"etcd main: {stub.url}: {words}"
    ]
