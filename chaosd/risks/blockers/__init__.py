"""What would stop ``kubectl drain``, for ``chaosd blockers``. Read ``blockers`` first.

chaosd's own drains have other rules, in ``chaosd.victims.node``.
"""
