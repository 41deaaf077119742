"""A controller that competes for a Lease as client-go does: elector.py LEASE SECONDS.

It prints "leading" and the time when it wins, and releases the Lease on SIGTERM.
"""

import json
import os
import signal
import socket
import ssl
import sys
import threading
import time
import urllib.request
import uuid
from datetime import UTC, datetime
from pathlib import Path

ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
RETRY_SECONDS = 1
name, duration = sys.argv[1], int(sys.argv[2])
identity = f"{socket.gethostname()}_{uuid.uuid4()}"
namespace = (ACCOUNT / "namespace").read_text()
server = f"https://{os.environ['KUBERNETES_SERVICE_HOST']}:{os.environ['KUBERNETES_SERVICE_PORT']}"
url = f"{server}/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases/{name}"
tls = ssl.create_default_context(cafile=ACCOUNT / "ca.crt")


def send(method, lease=None):
    token = (ACCOUNT / "token").read_text()
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
    body = json.dumps(lease).encode() if lease else None
    request = urllib.request.Request(url, body, headers, method=method)
    with urllib.request.urlopen(request, timeout=5, context=tls) as response:
        return json.load(response)


def hold(lease):
    spec = lease["spec"]
    now = f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%S.%fZ}"
    is_new = spec.get("holderIdentity") != identity
    if is_new:
        spec.update(acquireTime=now, leaseTransitions=spec.get("leaseTransitions", 0) + 1)
    spec.update(holderIdentity=identity, renewTime=now, leaseDurationSeconds=duration)
    send("PUT", lease)
    if is_new:
        sys.stdout.write(f"leading {time.time()}\n")


def main():
    stop = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stop.set())
    last_spec = None
    changed_at = time.monotonic()
    while not stop.wait(RETRY_SECONDS):
        try:
            lease = send("GET")
            if lease["spec"] != last_spec:
                last_spec = dict(lease["spec"])
                changed_at = time.monotonic()
            is_expired = time.monotonic() - changed_at > duration
            if is_expired or last_spec.get("holderIdentity") in (None, "", identity):
                hold(lease)
        except OSError as error:
            sys.stderr.write(f"{error}\n")
    lease = send("GET")
    if lease["spec"].get("holderIdentity") == identity:
        lease["spec"].update(holderIdentity="", leaseDurationSeconds=1)
        send("PUT", lease)


if __name__ == "__main__":
    main()
