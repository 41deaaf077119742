"""A client's control: repeats something that is quick on a calm machine, and notes each delay."""

import hashlib
import threading
import time

MAX_DELAY = 0.5


def compute():
    """About the work of checking a password. It needs only the CPU, which no kill takes away."""
    hashlib.pbkdf2_hmac("sha256", b"password", b"salt", 4096)


class Control:
    def __init__(self, task=compute, pause=0.25):
        self._stalls = []
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._repeat, args=(task, pause), daemon=True)
        self._thread.start()

    def _repeat(self, task, pause):
        ended = time.time()
        while not self._stop.is_set():
            due = ended + pause
            if not self._stop.wait(pause):
                task()
            ended = time.time()
            if ended - due > MAX_DELAY:
                self._stalls.append((due, ended))

    def stop(self):
        """Return when each stall began and ended."""
        self._stop.set()
        self._thread.join()
        return self._stalls
