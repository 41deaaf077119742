"""What an application meets: client.py postgresql|redis|nats|queue HOST.

Shares no code and no driver with chaosd or its witnesses. Writes five numbers a second, one after
the other, on a connection that it keeps until an error. Prints "started" after 15 acknowledged
writes. When its input ends, or after 15 minutes, it reads all numbers back, and prints as JSON when
each was acknowledged and how many of those are missing (null if the store doesn't answer).
It adds when writes failed, when its control stalled, and when PostgreSQL was slow to log it in.
"""

import json
import os
import secrets
import select
import sys
import threading
import time
from contextlib import closing, suppress

import psycopg2
from control import Control
from wire import Nats, Redis, RefusedError

ERRORS = (OSError, psycopg2.Error)
RUN = secrets.token_hex(4)
MAX_SECONDS = 900


class Postgresql:
    def __init__(self, host, timeout=1):
        password = os.environ["PASSWORD"]
        self._connection = psycopg2.connect(host=host, user="shop", password=password, async_=True)
        self._wait(timeout)

    def _wait(self, seconds):
        """libpq has no timeout for a query, so wait on its socket."""
        deadline = time.monotonic() + seconds
        while (state := self._connection.poll()) != psycopg2.extensions.POLL_OK:
            sockets = [self._connection.fileno()]
            wanted = (sockets, []) if state == psycopg2.extensions.POLL_READ else ([], sockets)
            if not any(select.select(*wanted, [], max(0, deadline - time.monotonic()))):
                self.close()
                raise TimeoutError

    def _execute(self, query, *values):
        cursor = self._connection.cursor()
        cursor.execute(query, values)
        self._wait(2)
        return cursor

    def write(self, number):
        self._execute("INSERT INTO orders VALUES (%s, %s)", RUN, number)
        if self._connection.notices:  # "committed locally, but might not have been replicated"
            raise RefusedError

    def read(self):
        if self._execute("SELECT pg_is_in_recovery()").fetchone()[0]:
            raise RefusedError
        return [row[0] for row in self._execute("SELECT number FROM orders WHERE run = %s", RUN)]

    def close(self):
        self._connection.close()


class Sentinel(Redis):
    def __init__(self, host):
        with closing(Redis(host, 26379)) as sentinel:
            super().__init__(*sentinel.call("SENTINEL", "get-master-addr-by-name", "db"))

    def write(self, number):
        self.call("SADD", RUN, number)

    def read(self):
        if self.call("ROLE")[0] != "master":
            raise RefusedError
        return self.call("SMEMBERS", RUN)


class JetStream(Nats):
    def __init__(self, host):
        # A publish during an election gets no answer, so this bounds the error of the outage.
        super().__init__(host, timeout=1.0)

    def write(self, number):
        self.request(f"orders.{RUN}.{number}", number)

    def read(self):
        answer = self.request("$JS.API.STREAM.INFO.WITNESS", {"subjects_filter": f"orders.{RUN}.*"})
        if not answer["cluster"].get("leader"):
            raise RefusedError
        return [subject.rpartition(".")[2] for subject in answer["state"].get("subjects", ())]


class Queue(Redis):
    def __init__(self, host):
        super().__init__(host, 6379)

    def write(self, number):
        self.call("RPUSH", "jobs", f"{RUN}:{number}")

    def read(self):
        time.sleep(10)  # three times as long as a job takes
        if self.call("LLEN", "jobs") != "0":
            raise RefusedError
        return self.call("SMEMBERS", RUN)


def write_until(stop, connect):
    """Return the time of each acknowledgement, by the number that was written, and the failures."""
    acknowledged, failed = {}, []
    connection = None
    deadline = time.monotonic() + MAX_SECONDS
    number = 0
    while not stop.wait(0.2) and time.monotonic() < deadline:
        number += 1
        began = time.time()
        try:
            connection = connection or connect()
            connection.write(number)
        except ERRORS:
            failed.append((began, time.time()))
            if connection:
                connection.close()
            connection = None
            continue
        acknowledged[number] = time.time()
        if len(acknowledged) == 15:
            sys.stdout.write("started\n")
    return acknowledged, failed


def log_in(host):
    """The witness renews its connection, and a starved PostgreSQL is slow to start a backend."""
    with suppress(*ERRORS):
        Postgresql(host, timeout=5).close()


def count_lost(acknowledged, connect):
    deadline = time.monotonic() + 30
    while time.monotonic() < deadline:
        with suppress(*ERRORS), closing(connect()) as connection:
            return len(acknowledged.keys() - set(map(int, connection.read())))
        time.sleep(1)
    return None


def main(kind, host):
    store = {"postgresql": Postgresql, "redis": Sentinel, "nats": JetStream, "queue": Queue}[kind]
    stop = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), stop.set()), daemon=True).start()
    control = Control()
    logins = Control(lambda: log_in(host), pause=1) if store is Postgresql else None
    acknowledged, failed = write_until(stop, lambda: store(host))
    report = {
        "acknowledged": [*acknowledged.values()],
        "failed": failed,
        "ended": time.time(),
        "stalls": control.stop(),
        "slowLogins": logins.stop() if logins else [],
        "lost": count_lost(acknowledged, lambda: store(host)),
    }
    json.dump(report, sys.stdout)


if __name__ == "__main__":
    main(*sys.argv[1:])
