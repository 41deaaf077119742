"""The owners that label the series of kills."""

from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.outputs.metrics.owner_index import OwnerIndex


def test_each_workload_gets_its_own_owner_and_an_unknown_one_gets_none():
    owners = {f"shop/Deployment/web-{number}": f"team-{number % 7}" for number in range(50)}
    judged = [Judgement(name, owner=owner) for name, owner in owners.items()]
    index = OwnerIndex([*judged, Judgement("misc/Deployment/api")])
    assert {name: index.get(name) for name in owners} == owners
    assert index.get("misc/Deployment/api") == "misc"
    assert {index.get(f"Node/{number}") for number in range(50)} == {None}
    assert OwnerIndex().get("misc/Deployment/api") is None
