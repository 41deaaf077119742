"""A queue's worker: worker.py hasty|careful. A job is "SET:MEMBER", and takes three seconds.

Taking a job removes it from the queue. At SIGTERM a careful worker finishes the jobs that it has,
and a hasty one exits.
"""

import os
import signal
import sys
import threading
from contextlib import closing

from wire import Redis


def finish(job):
    with closing(Redis("queue", 6379, timeout=10)) as redis:
        redis.call("SADD", *job.split(":"))


def main(manner):
    stop = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0) if manner == "hasty" else stop.set())
    redis = Redis("queue", 6379, timeout=10)
    while not stop.is_set():
        if taken := redis.call("BLPOP", "jobs", 1):
            threading.Timer(3, finish, [taken[1]]).start()


if __name__ == "__main__":
    main(*sys.argv[1:])
