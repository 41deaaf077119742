"""Measures what a kill does to a workload, by calling its Service and its pods meanwhile.

Measuring starts a few seconds before the kill (the *baseline*), and lasts until the workload has
recovered. The samples stay in memory. They are reduced to figures and weaknesses, a ``Shown``,
which is stored in the kill's record in the ledger (its *intent*). :mod:`chaosd.evidence` later
decides what that proves. What may be measured comes from the caller, as a ``MeasurementPlan``.

Read :mod:`chaosd.measure.sampler` first: it runs the sampler that fits the kill's action. Each
folder has one subject:

- ``service``: which Service is measured, and whether it kept serving
- ``shutdown``: how an evicted pod stops, and how the pod that replaces it starts
- ``front_door``: whether a load balancer or ingress goes on using the evicted pod
- ``freeze``: what happens while a container is frozen
- ``callers``: which real clients kept sending to a frozen pod
- ``cut``: what happens while a pod is cut off from a dependency
- ``dead_node``: what a node's reboot or termination without a drain shows
- ``kubernetes_api``: whether the API answers during a kill of its etcd or of an API server
- ``aftermath``: the failover after a leader's kill, and which other workloads were hurt
- ``traffic``: what real clients saw, according to Prometheus
- ``client``: the connections and requests that chaosd sends
"""
