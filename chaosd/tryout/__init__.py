"""``chaosd try``: the daemon's attempt, run once, with its stores in memory.

Start with ``run.py``. The command itself is in :mod:`chaosd.cli.tryout`.
"""
