"""Judges what a kill did to a workload, with a *check* for each kind of failure and point of view.

A check is a pure object that is built from a kill's stored measurements whenever they are read. It
sends nothing. It says whether the workload passed, whether it could have failed, and what went
untested. :mod:`chaosd.evidence.measurement` weighs the checks of a workload against each other.

Read ``base`` first, the interface of a kill's *main* check, and then ``table``, which chooses one:

- ``service``: an eviction, a crash or a drain. ``freeze`` and ``dead_node`` extend it.
- ``cut``: a pod that was cut off from a dependency.
- ``failover`` and ``all_pods``: the kill of a leader, or of all pods, which must cost an outage.
- ``kubernetes_api``: the kill of an API server, or of a member of the cluster's etcd.

``additional`` is the interface of further checks, which can make a result worse: ``front_door``
(through the load balancer), ``kept_connection`` (on a connection that stays open),
``frozen_pod_callers`` (real clients of a frozen pod) and ``real_traffic`` (the errors that a
gateway counted).
"""
