"""Tells HAProxy the Ready pods of Services: controller.py SERVICE=LAG...

Like a cloud's controller, it removes a pod only LAG seconds after it has left the endpoints.
"""

import http.client
import json
import os
import socket
import ssl
import sys
import time
from pathlib import Path

ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
SOCKET = "/run/haproxy.sock"


def tell(command):
    with socket.socket(socket.AF_UNIX) as haproxy:
        haproxy.connect(SOCKET)
        haproxy.sendall(f"{command}\n".encode())
        print(command, haproxy.makefile().read().split())


def list_ready(api):
    """Yield the Service and the address of each Ready endpoint."""
    namespace, token = ((ACCOUNT / name).read_text() for name in ("namespace", "token"))
    path = f"/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices"
    api.request("GET", path, headers={"Authorization": f"Bearer {token}"})
    for item in json.load(api.getresponse())["items"]:
        service = item["metadata"]["labels"]["kubernetes.io/service-name"]
        for endpoint in item["endpoints"] or ():
            if endpoint["conditions"]["ready"]:
                yield service, endpoint["addresses"][0]


def main(lags):
    api = http.client.HTTPSConnection(
        os.environ["KUBERNETES_SERVICE_HOST"],
        int(os.environ["KUBERNETES_SERVICE_PORT"]),
        context=ssl.create_default_context(cafile=ACCOUNT / "ca.crt"),
    )
    free = {service: iter(range(1, 100)) for service in lags}
    servers, ready_at = {}, {}
    while True:
        ready = [target for target in list_ready(api) if target[0] in lags]
        now = time.monotonic()
        ready_at |= dict.fromkeys(ready, now)
        for service, address in ready - servers.keys():
            server = servers[service, address] = f"{service}/pod{next(free[service])}"
            tell(f"set server {server} addr {address}; set server {server} state ready")
        for target in list(servers):
            if now - ready_at[target] > lags[target[0]]:
                tell(f"set server {servers.pop(target)} state maint")
        time.sleep(0.5)


if __name__ == "__main__":
    main({name: float(lag) for name, lag in (pair.split("=") for pair in sys.argv[1:])})
