"""What users see at a front door. No code of chaosd.

visitor.py watch ADDRESS HOST PATH
    Sends about ten requests a second, and five to ``control``, which nobody kills. Prints
    "started" after a second. When its input ends, or after ten minutes, it prints each request's
    start and error as JSON.
visitor.py expect ADDRESS HOST PATH ANSWER...
    Waits until it gets all these answers and no others, for two minutes at most.
"""

import http.client
import json
import random
import socket
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

TIMEOUT = 2
MAX_REQUESTS = 6000
PATIENCE = 120


def get(address, host, path):
    """Return the name of the pod that answered, and the error. One of them is None."""
    connection = http.client.HTTPConnection(address, timeout=TIMEOUT)
    try:
        connection.request("GET", path, headers={"Host": host, "User-Agent": "visitor"})
        response = connection.getresponse()
        body = response.read().decode()
    except (OSError, http.client.HTTPException) as error:
        return None, type(error).__name__
    finally:
        connection.close()
    return (body, None) if response.status == 200 else (None, str(response.status))


def watch(*door):
    control = (socket.gethostbyname("control"), "control", "/")
    stop = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), stop.set()), daemon=True).start()
    requests = {"service": [], "control": []}
    with ThreadPoolExecutor(48) as pool:
        for number in range(MAX_REQUESTS):
            requests["service"].append((time.time(), pool.submit(get, *door)))
            if number % 2 == 0:
                requests["control"].append((time.time(), pool.submit(get, *control)))
            if number == 10:
                print("started")
            # At random, like users. The proxies use their pods in turn, so two clients of the
            # same steady pace could each keep to one pod.
            if stop.wait(random.expovariate(10)):
                break
    results = {
        name: [(started, request.result()[1]) for started, request in sent]
        for name, sent in requests.items()
    }
    json.dump(results, sys.stdout)


def expect(address, host, path, *expected):
    deadline = time.monotonic() + PATIENCE
    answers = []
    # Long enough to meet an old pod that is still among the targets.
    streak = 5 * len(expected)
    while len(answers) < streak or set(answers[-streak:]) != set(expected):
        if time.monotonic() > deadline:
            sys.exit(f"{host}{path} answers {answers[-streak:]}")
        pod, error = get(address, host, path)
        answers.append(pod or error)
        time.sleep(0.02 if answers[-1] in expected else 0.2)


if __name__ == "__main__":
    {"watch": watch, "expect": expect}[sys.argv[1]](*sys.argv[2:])
