"""A missing real part is a loud skip on a laptop, and a failure in CI."""

import os
import shutil
from typing import NoReturn

import pytest

INSTALL = "on Debian, apt-get install "
"""How each remedy begins that names a package, so that the summary can join them."""


def lacks(what: str, remedy: str) -> NoReturn:
    message = f"missing {what}: {remedy}"
    if os.environ.get("CI"):
        pytest.fail(message)
    pytest.skip(message)


def find_program(name: str, package: str, *folders: object) -> str:
    """The path of a program, from ``folders`` or the system's. ``package`` is Debian's."""
    path = os.pathsep.join([*map(str, folders), os.environ.get("PATH", ""), "/usr/sbin"])
    return shutil.which(name, path=path) or lacks(name, INSTALL + package)
