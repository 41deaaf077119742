"""downloads.py ADDRESS HOST: keep slow downloads open for 45 s, and start broken ones again."""

import sys
import time
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException
from threading import Thread


def download(address, host):
    while True:
        with suppress(OSError, HTTPException), closing(HTTPConnection(address)) as connection:
            connection.request("GET", "/download", headers={"Host": host})
            connection.getresponse().read()
        time.sleep(1)


if __name__ == "__main__":
    for _ in range(20):
        Thread(target=download, args=sys.argv[1:], daemon=True).start()
    time.sleep(45)
