"""A Celery application with default settings. Each job records in Redis that it began and ended."""

import socket
import sys
import time

from celery import Celery
from redis import Redis

BROKER = "redis://queue:80"
JOB_SECONDS = 4

app = Celery("receipts", broker=BROKER)


@app.task(name="send")
def send() -> None:
    redis = Redis.from_url(BROKER)
    redis.hincrby("began", socket.gethostname())
    time.sleep(JOB_SECONDS)
    redis.hincrby("ended", socket.gethostname())


if __name__ == "__main__":
    for _ in range(int(sys.argv[1])):
        send.delay()
