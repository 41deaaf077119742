"""Steady-state hypotheses of Chaos Toolkit as probes: `chaosd probes`."""

import json
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.cli.support import chaosd, config
from tests.probes.experiments import VALUE, prometheus, translated
from tests.support.tables import named_rows


def http(tolerance: Any = 200, **provider: Any) -> dict[str, Any]:
    """A probe of a URL."""
    provider = {"type": "http", "url": "${shop}/healthz", **provider}
    return {"name": "The shop answers!", "provider": provider, "tolerance": tolerance}


def test_the_output_is_a_valid_configuration(tmp_path: Path) -> None:
    """With names that are valid and unique."""
    answer, made = translated(
        tmp_path,
        http(),
        http([200, 204]),
        http({"type": "range", "target": "status", "range": [200, 299]}),
        prometheus("query", {"type": "jsonpath", "path": VALUE, "expect": ["1"]}),
        prometheus("query", {"type": "jsonpath", "path": "$.data.result[*]", "count": 0}),
        prometheus("compute_mean", {"type": "range", "range": [0, 1e-7]}, window="10m"),
    )
    assert (answer.code, answer.err) == (0, "")
    url, mean = "https://shop.example.com/healthz", "avg_over_time((up)[10m:])"
    assert [(probe.name, probe.url or probe.query, probe.expect) for probe in made.probes] == [
        ("the-shop-answers", url, ""),
        ("the-shop-answers-2", url, ""),
        ("the-shop-answers-3", url, ""),
        ("query", "up", "== 1"),
        ("query-2", "up", "empty"),
        ("compute-mean", mean, ">= 0"),
        ("compute-mean-2", mean, "<= 1e-07"),
    ]


@named_rows(
    ("probe", "why"),
    {
        "expects 404": (http(404), "from 200 to 299"),
        "regex on the body": (
            http({"type": "regex", "target": "body", "pattern": "ok"}),
            "from 200 to 299",
        ),
        "POST": (http(method="POST"), "sends a GET"),
        "authorization header": (
            http(headers={"Authorization": "Bearer secret"}),
            "bearerTokenFile",
        ),
        "unset variable": (http(url="https://shop.example.com/${token}"), "${token} has no value"),
        "TLS not verified": (http(verify_tls=False), "checks certificates"),
        "no jsonpath": (prometheus("query", True), "jsonpath"),
        "two values": (prometheus("query", {"path": VALUE, "expect": ["1", "1"]}), "one value"),
        "query in the past": (
            prometheus("query", {"path": VALUE, "expect": "1"}, when="1 day ago"),
            "offset",
        ),
        "window in words": (
            prometheus("compute_mean", [0, 1], window="a day ago"),
            "a window such as 10m",
        ),
        "process provider": (
            {"provider": {"type": "process", "path": "true"}},
            "only knows the providers",
        ),
        "not a mapping": ("a word", "only knows the providers"),
    },
)
def test_probes_without_an_equivalent_are_named_and_left_out(
    tmp_path: Path, probe: object, why: str
) -> None:
    """Nobody is to believe that it is checked; the others are printed anyway."""
    answer, made = translated(tmp_path, probe, http())
    assert (answer.code, len(made.probes)) == (2, 1)
    assert "experiment.json:11: steady-state-hypothesis.probes[0]: " in answer.err
    assert why in answer.err
    assert "secret" not in answer.out + answer.err


@pytest.mark.parametrize(("text", "why"), [("{", "not YAML"), ("title: x", "has probes")])
def test_a_file_that_is_not_an_experiment(tmp_path: Path, text: str, why: str) -> None:
    answer = chaosd("probes", config(tmp_path, text))
    assert (answer.code, answer.out, why in answer.err) == (2, "", True)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_tab_in_a_quoted_value_is_kept(tmp_path: Path, encoding: str) -> None:
    query = "up{job='a\tb'}"
    probe = prometheus("query", {"type": "jsonpath", "path": VALUE, "expect": ["1"]}, query)
    text = json.dumps({"steady-state-hypothesis": {"probes": [probe]}}, indent="\t")
    file = tmp_path / "experiment.json"
    file.write_text(text.replace("\\t", "\t"), encoding=encoding)
    answer = chaosd("probes", file)
    assert (answer.code, answer.err) == (0, "")
    assert yaml.safe_load(answer.out)["probes"][0]["query"] == query
