"""For how many seconds test requests may fail in a kill. Samplers and checks must agree on these.

For example, failures over 1.6 s fail an eviction, which a pod can prepare for, but not a crash.
"""

EVICTION_LIMIT = 1.0
"""While new clients are still sent to an evicted pod."""
CRASH_LIMIT = 3.0
"""After a crash. The kubelet needs about one to notice it."""
SETTLE_SECONDS = 15.0
"""After the workloads of a dead node serve again. Timeouts and retries need a while to clear."""
STOP_LIMIT = 2.0
"""While a proxy outlives its evicted application. Two containers never stop at the same time."""
