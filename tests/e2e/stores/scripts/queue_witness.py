"""A witness for the jobs of worker.py, written from the contract alone.

It enqueues four jobs a second. A job is lost if it isn't done eight seconds after the queue was
seen without it. With REDELIVERY_SECONDS it gets that much longer, while the checks go on.
"""

import itertools
import os
import secrets
import threading
import time
from collections import deque

import redis
from prometheus_client import Counter, start_http_server

OPERATIONS = Counter("chaosd_witness_operations", "Jobs enqueued", ["result"])
OUTAGE = Counter("chaosd_witness_outage_seconds", "Time in which no job could be enqueued")
LOST = Counter("chaosd_witness_lost", "Jobs that were accepted and never done")
CHECKS = Counter("chaosd_witness_checks", "Finished read-backs")
REDELIVERY_SECONDS = float(os.environ.get("REDELIVERY_SECONDS", "0"))
RUN = secrets.token_hex(4)
QUEUE = redis.Redis("queue", socket_timeout=2, decode_responses=True, retry=None)


def enqueue(accepted):
    succeeded = counted = time.monotonic()
    for number in itertools.count():
        try:
            QUEUE.rpush("jobs", f"{RUN}:{number}")
            accepted.append(number)
            result = "ok"
        except redis.RedisError:
            result = "unknown"
        OPERATIONS.labels(result).inc()
        now = time.monotonic()
        if now - succeeded > 1:
            OUTAGE.inc(now - counted)
            counted = now
        if result == "ok":
            succeeded = counted = now
        time.sleep(0.25)


def check(accepted, missed_at):
    numbers = list(accepted)
    waiting = set(QUEUE.lrange("jobs", 0, -1))
    time.sleep(8)
    done = QUEUE.smembers(RUN)
    now = time.monotonic()
    for number in numbers:
        if f"{RUN}:{number}" in waiting:
            continue
        is_done = str(number) in done
        if is_done or now - missed_at.setdefault(number, now) >= REDELIVERY_SECONDS:
            LOST.inc(not is_done)
            accepted.remove(number)
    CHECKS.inc()


def main():
    for result in ("ok", "failed", "unknown"):
        OPERATIONS.labels(result)
    start_http_server(9090)
    accepted = deque()
    missed_at = {}
    threading.Thread(target=enqueue, args=[accepted], daemon=True).start()
    while True:
        try:
            check(accepted, missed_at)
        except redis.RedisError:
            time.sleep(1)


if __name__ == "__main__":
    main()
