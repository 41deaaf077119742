"""Logs that were read only in part."""

import pytest

from tests.e2e.logs import complete_lines, parse_events

LINE = '{"event": "a\u2028b"}\n'


def test_the_events_of_all_pods_are_read_with_their_duplicates():
    assert parse_events([f"starting\n{LINE}", "", LINE]) == [{"event": "a\u2028b"}] * 2


@pytest.mark.parametrize("other", [None, LINE[:5]], ids=["unreadable", "cut-off"])
def test_a_partial_read_is_no_answer(other):
    assert parse_events([LINE, other]) is None


def test_half_a_number_is_not_read():
    assert complete_lines("leading 1700\nleading 17") == ["leading 1700"]
