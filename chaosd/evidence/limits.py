"""For how many seconds chaosd's test requests to a workload may fail before it has failed a kill.

Even a sound workload loses some requests when a pod goes down, and how many depends on the kind of
kill. For example, failures over 1.6 s fail an eviction, which a pod can prepare for, but not a
crash. The code that samples a kill and the code that later judges and words it must agree on these
limits, so both import them from here.
"""

EVICTION_LIMIT_SECONDS = 1.0
"""The limit for an eviction, during which new clients are briefly still sent to the old pod."""
CRASH_LIMIT_SECONDS = 3.0
"""The limit for a crash. The kubelet needs about one second to notice it."""
SETTLE_SECONDS = 15.0
"""The limit after a node has died, counted from when its workloads serve again. Timeouts and
retries need a while to clear."""
PROXY_STOP_LIMIT_SECONDS = 2.0
"""The limit for errors from a proxy in an evicted pod, whose application has already stopped. Two
containers never stop at the same time."""
