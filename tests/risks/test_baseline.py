"""``--baseline``: only new findings fail."""

from pathlib import Path

import pytest

from chaosd.risks.rules import MAX_CONTAINERS
from tests.cli.support import chaosd
from tests.risks.repository import app, budget, deployment, documents, scan, service, write


@pytest.fixture
def baseline(tmp_path: Path) -> Path:
    """The baseline of a folder with one finding. It is kept in that folder."""
    file = tmp_path / "baseline.json"
    file.write_text(scan(write(tmp_path, {"staging/app.yaml": app()})).out, encoding="utf-16")
    return file


def test_moved_lines_other_numbers_and_a_renamed_file_are_not_new(baseline: Path) -> None:
    folder = write(baseline.parent, {"staging/app.yaml": "# moved\n\n" + app(3)})
    assert scan(folder, "--baseline", baseline).code == 0
    (folder / "staging").rename(folder / "stage")
    answer = chaosd("risks", "-f", folder, "--baseline", baseline)
    assert (answer.code, answer.out.splitlines()[0]) == (0, "no new findings")
    assert "1 remains and 0 are fixed" in answer.out


def test_a_fix_in_one_environment_excuses_nothing_in_another(baseline: Path) -> None:
    files = {"staging/app.yaml": documents(app(), budget()), "prod/app.yaml": app()}
    answer = chaosd("risks", "-f", write(baseline.parent, files), "--baseline", baseline)
    assert (answer.code, answer.out.splitlines()[0]) == (1, "1 new finding, worst first")
    assert "prod/app.yaml:1" in answer.out
    assert "fixed: no-budget of Deployment/web" in answer.out


def test_json_has_all_findings_and_says_which_are_new(baseline: Path) -> None:
    answer = scan(write(baseline.parent, {"api.yaml": app(1, "api")}), "--baseline", baseline)
    assert len(answer.json["findings"]) == 2
    assert [new["about"] for new in answer.json["baseline"]["new"]] == ["Deployment/api"]


def test_an_unchecked_finding_is_not_reported_as_fixed(baseline: Path) -> None:
    folder = write(baseline.parent, {"other/api.yaml": app(1, "api")})
    for options in ((folder, "--rule", "one-replica"), (folder / "other",)):
        comparison = scan(*options, "--baseline", baseline).json["baseline"]
        assert (len(comparison["fixed"]), len(comparison["notChecked"])) == (0, 1)


def test_a_finding_behind_too_many_containers_is_not_reported_as_fixed(baseline: Path) -> None:
    more = "".join(f"      - {{name: c{n}, image: web:1}}\n" for n in range(MAX_CONTAINERS))
    files = {"staging/app.yaml": documents(deployment() + more, service())}
    comparison = scan(write(baseline.parent, files), "--baseline", baseline).json["baseline"]
    assert (len(comparison["fixed"]), len(comparison["notChecked"])) == (0, 1)


@pytest.mark.slow
def test_a_crowded_namespace_fixes_nothing_and_hides_no_other_fix(tmp_path: Path) -> None:
    def within(namespace: str, *texts: str) -> str:
        return documents(*texts).replace(
            "\nmetadata:\n", f"\nmetadata:\n  namespace: {namespace}\n"
        )

    before = documents(within("shop", app()), within("zoo", app()))
    baseline = tmp_path / "baseline.json"
    baseline.write_text(scan(write(tmp_path, {"app.yaml": before})).out)
    crowd = (
        app(2, f"app-{n}").replace(f"selector: {{app: app-{n}}}", "selector: {tier: x}")
        for n in range(200)
    )
    crowded = documents(*crowd).replace("labels: {app:", "labels: {tier: x, app:")
    after = documents(within("shop", app(), crowded), within("zoo", app(), budget()))
    answer = scan(write(tmp_path, {"app.yaml": after}), "--baseline", baseline)
    comparison = answer.json["baseline"]
    assert [known["about"] for known in comparison["fixed"]] == ["zoo/Deployment/web"]
    assert [known["about"] for known in comparison["notChecked"]] == ["shop/Deployment/web"]


@pytest.mark.parametrize("text", [None, "", "1 finding", "{}", '{"findings": [{"rule": 1}]}'])
def test_a_file_that_is_not_a_baseline_is_refused(tmp_path: Path, text: str | None) -> None:
    file = tmp_path / "baseline.json"
    if text is not None:
        file.write_text(text)
    answer = scan("-", "--baseline", file, stdin=app())
    assert (answer.code, "can't read the baseline" in answer.err) == (2, True)
