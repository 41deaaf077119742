"""Requests each URL every two seconds until its input ends, and four times more.

Prints "started", then "failed" at the first failure, and at last its calls and stalls as JSON.
"""

import json
import select
import sys
import threading
import time
import urllib.request

from control import Control

first_failure = threading.Lock()
calls = {url: [] for url in sys.argv[1:]}


def call(url):
    sent = time.time()
    try:
        urllib.request.urlopen(url, timeout=5).close()
        result = "ok"
    except OSError:
        result = "hung" if time.time() - sent >= 5 else "failed"
        if first_failure.acquire(blocking=False):
            print("failed", flush=True)
    calls[url].append((sent, time.time(), result))


def call_all():
    for url in calls:
        threads.append(threading.Thread(target=call, args=(url,)))
        threads[-1].start()


threads = []
control = Control()
print("started", flush=True)
for _ in range(600):
    call_all()
    if select.select([sys.stdin], [], [], 2)[0]:
        break
for _ in range(4):
    call_all()
    time.sleep(2)
for thread in threads:
    thread.join()
print(json.dumps({"calls": [*map(sorted, calls.values())], "stalls": control.stop()}))
