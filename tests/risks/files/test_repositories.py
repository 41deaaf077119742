"""``chaosd risks`` on repositories as teams keep them."""

from pathlib import Path

import pytest

from tests.cli.support import chaosd
from tests.risks.repository import app, deployment, scan, write

KUSTOMIZATION = "resources: [a.yaml, b.yaml]\n"


@pytest.mark.parametrize("value", ["30", "true", "1.50", "null", "[1]"])
def test_kustomize_quotes_the_annotations_of_an_object(tmp_path: Path, value: str) -> None:
    annotated = app(1).replace("metadata:\n", f"metadata:\n  annotations: {{keep: {value}}}\n", 1)
    files = {"kustomization.yaml": KUSTOMIZATION, "a.yaml": annotated, "b.yaml": ""}
    answer = scan(write(tmp_path, files))
    assert [finding["rule"] for finding in answer.json["findings"]] == ["one-replica"]


def test_kustomize_does_not_quote_labels(tmp_path: Path) -> None:
    labelled = app(1).replace("metadata:\n", "metadata:\n  labels: {keep: 30}\n", 1)
    files = {"kustomization.yaml": KUSTOMIZATION, "a.yaml": labelled, "b.yaml": ""}
    answer = scan(write(tmp_path, files))
    assert answer.code == 2
    assert "put it in quotes" in answer.err


@pytest.mark.parametrize("broken", [deployment("two"), deployment() + "  ports: [\n"])
@pytest.mark.parametrize(
    "others",
    [
        {},
        {"base/kustomization.yaml": KUSTOMIZATION},
        {
            "base/kustomization.yaml": KUSTOMIZATION,
            "dev/kustomization.yaml": "resources: [../base]",
            "prod/kustomization.yaml": "resources: [../base]",
        },
    ],
    ids=["plain", "kustomization", "overlays"],
)
def test_one_run_names_each_invalid_file_once(
    tmp_path: Path, broken: str, others: dict[str, str]
) -> None:
    answer = scan(write(tmp_path, {"base/a.yaml": broken, "base/b.yaml": broken, **others}))
    assert (answer.code, answer.err.count("a.yaml:"), answer.err.count("b.yaml:")) == (2, 1, 1)


@pytest.mark.parametrize("options", [(), ("--verbose",)])
def test_copies_are_shown_once_with_all_places(tmp_path: Path, options: tuple[str, ...]) -> None:
    files = {f"ring-{number}/web.yaml": app(1) for number in range(5)}
    folder = write(tmp_path, {**files, "ring-5/api.yaml": app(1, "api")})
    text = chaosd("risks", "--file", str(folder), *options).out
    assert (text.count("web: one pod"), text.count("api: one pod")) == (1, 1)
    assert all(f"{name}:1" in text for name in files)
    assert text.startswith("6 findings")
    assert "more, all of them" not in text
    assert len(scan(folder).json["findings"]) == 6


def test_a_helm_release_gets_a_next_step(tmp_path: Path) -> None:
    release = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\n"
    (gap,) = scan(write(tmp_path, {"release.yaml": release})).json["coverage"]["unjudged"]
    assert "on the cluster, without --file" in gap
