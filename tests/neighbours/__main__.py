"""Runs these tests in a network of their own. The arguments are pytest's."""

import os
import sys
from pathlib import Path

from tests.neighbours.network import isolate

tests = str(Path(__file__).parent)
command = isolate([sys.executable, "-m", "pytest", "--neighbours", tests, *sys.argv[1:]])
os.execvp(command[0], command)
