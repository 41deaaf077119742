"""Past kills in their ConfigMaps: storage and look-up.

Read ``kill_fields`` and ``records`` first, then ``store``. ``answer`` finds the kills of a place
and time, and ``gaps`` says when records may be missing. What a kill proved belongs in
``chaosd.evidence``.
"""
