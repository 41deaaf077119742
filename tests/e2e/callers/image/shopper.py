"""Buys five times a second, without waiting for the last answer: shopper.py FRONTEND.

Logs a line of JSON for each purchase: when it began, and the pods that served it, if any did.
"""

import http.client
import json
import socket
import sys
import threading
import time
from contextlib import closing, suppress


def buy(address):
    began = time.time()
    pods = []
    connection = http.client.HTTPConnection(address, timeout=3)
    with closing(connection), suppress(OSError, http.client.HTTPException):
        connection.request("GET", "/buy")
        response = connection.getresponse()
        if response.status == 200:
            pods = response.read().decode().split()
    sys.stdout.write(json.dumps([began, pods]) + "\n")


if __name__ == "__main__":
    frontend = socket.gethostbyname(sys.argv[1])
    while True:
        threading.Thread(target=buy, args=[frontend]).start()
        time.sleep(0.2)
