"""Pytest marks that several test modules share."""

import sys

import pytest

linux_only = pytest.mark.skipif(sys.platform != "linux", reason="pods need all of 127.0.0.0/8")
