"""What is sampled during a kill. The results go into the intent's ``shown``.

Read ``sampler`` first: its table has a sampler for each check. Each folder has one subject:

- ``service``: which Service is measured, and whether its callers were served
- ``shutdown``: how an evicted pod stops, and how its successor starts
- ``front_door``: whether a load balancer goes on using that pod
- ``freeze`` and ``cut``: what these two actions show
- ``dead_node``: what a reboot or termination without a drain shows
- ``aftermath``: the failover, and who else was hurt
- ``traffic``: what real callers saw, according to Prometheus
- ``client``: the connections and requests that chaosd sends

``chaosd.kill.measurement_plan`` says what may be measured, and ``chaosd.evidence`` what the results
prove.
"""
