"""Password files, as editors and shells write them."""

from pathlib import Path

import pytest

from chaosd.witness.credentials import Password
from chaosd.witness.store import Unusable


@pytest.mark.parametrize("text", ["sé same", "sé same\n", "sé same\r\n \r\n", "\ufeffsé same\r\n"])
def test_line_ends_and_a_byte_order_mark_are_not_part_of_it(tmp_path: Path, text: str) -> None:
    (tmp_path / "file").write_bytes(text.encode())
    assert Password(tmp_path / "file").read() == "sé same"


@pytest.mark.parametrize(
    ("content", "error"),
    [
        (b"\n", "is empty"),
        pytest.param(b"x" * 70_000, "larger than 64 KiB", id="large"),
        (b"user\nhunter2\n", "more than one line"),
        ("hunter2".encode("utf-16"), "isn't UTF-8"),
        ("hunter2".encode("utf-16-le"), "isn't UTF-8"),
    ],
)
def test_a_file_without_one_password_is_refused(tmp_path: Path, content: bytes, error: str) -> None:
    (tmp_path / "file").write_bytes(content)
    with pytest.raises(Unusable, match=error):
        Password(tmp_path / "file")


def test_the_last_password_is_kept_while_the_file_is_rewritten(tmp_path: Path) -> None:
    file = tmp_path / "file"
    file.write_text("old")
    password = Password(file)
    file.write_text("")
    assert password.read() == "old"
    file.unlink()
    assert password.read() == "old"
    file.write_text("new")
    assert password.read() == "new"
