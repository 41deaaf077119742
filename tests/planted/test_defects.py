"""`make planted` takes minutes, so the quick tests check that each defect can still be planted."""

from tests.planted.__main__ import ROOT, read_defects


def test_the_text_of_each_defect_is_in_its_file_once():
    stale = [
        f"{defect.file}: {defect.mistake}"
        for defect in read_defects()
        if (ROOT / defect.file).read_text().count(defect.text) != 1
    ]
    assert stale == []


def test_the_test_of_each_defect_exists():
    def exists(test):
        file, _, name = test.partition("[")[0].partition("::")
        return f"def {name}" in (ROOT / file).read_text()

    assert [defect.test for defect in read_defects() if not exists(defect.test)] == []
