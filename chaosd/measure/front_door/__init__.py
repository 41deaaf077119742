"""Tests whether a load balancer goes on sending requests to a pod that chaosd has evicted.

A workload's *front door* is the Ingress, Gateway or LoadBalancer Service through which its users
arrive. A balancer can learn later than the Service that a pod is going, so a test of the Service
alone would miss their errors. The steps of the test:

1. :mod:`chaosd.measure.front_door.search` finds the route to the workload.
2. :mod:`chaosd.measure.front_door.guard` decides whether chaosd may call its address.
3. :mod:`chaosd.measure.front_door.door_samples` sends requests through it during the eviction.
4. :mod:`chaosd.measure.front_door.lag` decides whether their failures are the evicted pod's.
5. :mod:`chaosd.measure.front_door.advice` names the weakness, and suggests a fix.

Read :mod:`chaosd.measure.front_door.sampler` first: it ties these to the kill.
"""
