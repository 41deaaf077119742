"""``chaosd explain --check`` against the sandbox, whose pods are real servers on loopback."""

import json

import pytest

from chaosd.cli.explain_check import are_on_loopback
from chaosd.sandbox.pods import WARM_UP
from tests.cli.shop import chaosd
from tests.measure.kills import PATH, PROBED, WEB, Kills, web
from tests.support import scenarios
from tests.support.tables import named_rows


def check(tmp_path, fill, *arguments):
    def settled(cluster):
        fill(cluster)
        scenarios.settle(cluster)

    site = Kills(tmp_path, settled).site
    with site:
        before = set(site.cluster.keys("pods"))
        command = ("explain", *arguments, "--check", "-f", site.file)
        answer = chaosd(*command, KUBECONFIG=str(site.kubeconfig))
        assert set(site.cluster.keys("pods")) == before
    return answer


@pytest.mark.realtime
@named_rows(
    ("fill", "code", "words"),
    {
        "a path": (web(2, PROBED, notes=PATH), 0, ["for / to port http", "status 200", "works"]),
        "a health check": (web(2, PROBED), 0, ["health check (/ready)", "chaosd.io/check-path"]),
        "its probe's path": (
            web(2, PROBED, notes={"chaosd.io/check-path": "/ready"}),
            0,
            ["RECOVERED"],
        ),
        "a path that fails": (
            web(2, PROBED, {WARM_UP: "9999999"}, PATH),
            1,
            ["status 503", "fail without a kill"],
        ),
        "no path at all": (
            web(2, PROBED, notes={"chaosd.io/check-path": "cart"}),
            1,
            ["test connections", "must start with /"],
        ),
    },
)
def test_it_says_what_the_requests_got(tmp_path, fill, code, words):
    answer = check(tmp_path, fill, WEB)
    assert answer.code == code, answer
    for word in words:
        assert word in answer.out + answer.err


def test_a_workload_that_has_not_opted_in_gets_nothing(tmp_path):
    answer = check(tmp_path, web(2, PROBED, notes=PATH, opt_in=False), WEB, "-o", "json")
    assert (answer.code, json.loads(answer.out)["answers"]) == (1, {})
    assert "opted in" in answer.err


def test_an_owner_who_turned_the_check_off_gets_nothing(tmp_path):
    answer = check(tmp_path, web(2, PROBED, notes={"chaosd.io/shutdown-probe": "false"}), WEB)
    assert answer.code == 1
    assert "nothing was sent" in answer.err


@pytest.mark.parametrize("target", [(), ("Node/node-a",)])
def test_it_needs_a_workload(shop, target):
    answer = shop.say("explain", *target, "--check", "-f", shop.file)
    assert answer.code == 2
    assert "--check needs a workload" in answer.err


def test_only_loopback_counts_as_the_sandbox():
    assert are_on_loopback("127.0.0.9", "::1")
    assert not are_on_loopback("127.0.0.9", "192.0.2.1")
