"""The ledger: what chaosd has done and what it may do next, in one ConfigMap.

Read ``ledger`` first, then ``rules``, which has each change as a pure function. ``store`` writes
it, within the ``bounds``. Whether a kill is allowed is decided in ``chaosd.kill``.
"""
