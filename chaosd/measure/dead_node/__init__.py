"""What a reboot or termination without a drain shows: who serves again once Kubernetes notices.

Read ``check`` first. ``sampler`` and ``samples`` adapt the Service check to a dead node.
``callers`` tries the workloads that had no pod there, and ``ports`` keeps old tries from spoiling
new ones.
"""
