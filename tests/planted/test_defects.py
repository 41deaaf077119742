"""`make planted` takes minutes, so the quick tests check that each defect can still be planted."""

from __future__ import annotations

from tests.planted.__main__ import ROOT, read_defects


def test_the_text_of_each_defect_is_in_its_file_once():
    stale = [
        f"{defect.file}: {defect.mistake}"
        for defect in read_defects()
        if (ROOT / defect.file).read_text().count(defect.text) != 1
    ]
    assert stale == []
