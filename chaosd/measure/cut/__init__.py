"""Measures a cut, in which chaosd drops a pod's packets to one dependency, such as its database.

The pod may fail meanwhile. But it shouldn't let requests hang while it is Ready, its liveness probe
shouldn't restart it, and it must work again soon after the cut.

- :mod:`chaosd.measure.cut.sampler` reads the pod's state every second. Read it first.
- :mod:`chaosd.measure.cut.requests` sends test requests to the pod.
- :mod:`chaosd.measure.cut.recovery` judges both.
"""
