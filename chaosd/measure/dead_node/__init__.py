"""Measures a dead node: a machine that chaosd reboots or terminates without draining it first.

Kubernetes needs about 50 seconds to notice, and Services send requests to the dead pods until then.
No workload can prevent that, so the test is whether each one serves again afterwards.

- :mod:`chaosd.measure.dead_node.rules` has the rules. Read it first.
- :mod:`chaosd.measure.dead_node.lost_pods` tests one workload that had pods on the node.
- :mod:`chaosd.measure.dead_node.sampler` runs all those tests, and tests the workloads' callers.
- :mod:`chaosd.measure.dead_node.ports` keeps old test connections from spoiling new ones.
"""
