"""What two kinds of callers see: judges.py http|https SERVICE ANSWERS. No code of chaosd.

"new" sends ten requests a second, each on a new connection. "pool" keeps two connections for each
of the ANSWERS different answers, which name the pods, and sends four requests a second on each.
"control" calls a Service that nobody kills. It prints "started" once the pool is full. When its
input ends, or after ten minutes, it prints each request's start and error as JSON.
"""

import http.client
import json
import socket
import ssl
import sys
import threading
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from functools import partial

TIMEOUT = 2
MAX_REQUESTS = 6000
PATIENCE = 120
CONNECTIONS_PER_POD = 2
ERRORS = (OSError, http.client.HTTPException)


def get(connection):
    """Return the status and body. A connection that was closed is dialled again."""
    was_open = connection.sock is not None
    try:
        connection.request("GET", "/orders", headers={"Authorization": "Bearer judge"})
        response = connection.getresponse()
        return response.status, response.read()
    except ERRORS as error:
        connection.close()
        # A server may close an idle connection. Like a browser, try once more on a new one.
        if was_open and isinstance(error, ConnectionError | ssl.SSLError):
            return get(connection)
        raise


def send(connection):
    """Return when the request began, and its error."""
    started = time.time()
    try:
        status, _ = get(connection)
    except ERRORS as error:
        return started, type(error).__name__
    return started, None if status == 200 else str(status)


def send_once(connect):
    with closing(connect()) as connection:
        return send(connection)


def keep_sending(connection, stop):
    requests = []
    while not stop.wait(0.25):
        requests.append(send(connection))
    return requests


def fill_pool(connect, pods):
    """Connect to every pod, so that no victim is missed by luck."""
    by_pod = defaultdict(list)
    deadline = time.monotonic() + PATIENCE
    while sum(map(len, by_pod.values())) < CONNECTIONS_PER_POD * pods:
        if time.monotonic() > deadline:
            sys.exit(f"only these pods answer: {[*by_pod]}")
        connection = connect()
        with suppress(*ERRORS):
            status, pod = get(connection)
            if status == 200 and len(by_pod[pod]) < CONNECTIONS_PER_POD:
                by_pod[pod].append(connection)
                continue
        connection.close()
        time.sleep(0.1)
    return [connection for connections in by_pod.values() for connection in connections]


def connector(scheme, service):
    address = socket.gethostbyname(service)
    if scheme == "http":
        return partial(http.client.HTTPConnection, address, timeout=TIMEOUT)
    context = ssl.create_default_context(cafile="/srv/tls.crt")
    context.check_hostname = False
    return partial(http.client.HTTPSConnection, address, timeout=TIMEOUT, context=context)


def main(scheme, service, answers):
    to_service, to_control = connector(scheme, service), connector("http", "control")
    connections = fill_pool(to_service, int(answers))
    stop = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), stop.set()), daemon=True).start()
    new, control = [], []
    with ThreadPoolExecutor(48) as threads:
        pool = [threads.submit(keep_sending, connection, stop) for connection in connections]
        print("started")
        while len(new) < MAX_REQUESTS and not stop.wait(0.1):
            new.append(threads.submit(send_once, to_service))
            if len(new) % 2:
                control.append(threads.submit(send_once, to_control))
        stop.set()
    requests = {
        "new": [request.result() for request in new],
        "pool": sorted((each for sent in pool for each in sent.result()), key=lambda each: each[0]),
        "control": [request.result() for request in control],
    }
    json.dump(requests, sys.stdout)


if __name__ == "__main__":
    main(*sys.argv[1:])
