"""What the daemon serves about a node that may be drained in part."""

from tests.daemon.served import HTML, served
from tests.support.scenes.partial_drains import deploys, on_n1

FILE = """
policies:
  - {name: nodes, target: node, action: drain, node: {partial: true}, schedule: {every: 1w},
     select: {minAge: 0s}}
"""


def test_the_page_and_the_api_say_why_each_pod_stays(tmp_path):
    with served(tmp_path, FILE, fill=on_n1(deploys("web"), deploys("mail", 1))) as shop:
        page = shop.client.get("/why?target=Node/n1", headers=HTML).text
        answer = shop.client.get("/api/v1/explain?target=Node/n1").json()
    assert "A partial drain would move 1 of 3 pods." in page
    assert "minReplicas is 2" in page
    staying = answer["policies"][0]["workloads"][0]["partialDrain"]["staying"]
    assert [reasons[0]["code"] for reasons in staying.values()] == [
        "tooFewReplicas",
        "partialDrain",
    ]
