"""The configuration's ``probes`` and alerts, which must be healthy before, during and after a kill.

Read ``judge`` first, which decides, then ``ask``, which queries. What chaosd itself samples of a
victim belongs in ``chaosd.measure``.
"""
