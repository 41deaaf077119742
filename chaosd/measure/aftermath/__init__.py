"""Measures what follows a kill, besides the recovery of the workload that was hit.

- ``watch`` is the loop that runs the next two for each kill, and stores the results. Read it first.
- ``failover`` times how long a workload needs to replace a leader that was killed.
- ``bystanders`` finds other workloads whose pods restarted or lost readiness at the same time.
- ``etcd_cost`` adds up for how long an etcd cluster had no leader, or answered no read.
"""
