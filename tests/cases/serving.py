"""Puts a case into the sandbox, with servers that insist on a header."""

from chaosd.sandbox.listener import Listener
from chaosd.sandbox.pods import Kubelet
from chaosd.sandbox.scenarios import add
from chaosd.sandbox.server import HttpPods
from tests.cases import load_case

PORT = 18510
_RESOURCES = {"Deployment": "deployments.apps", "Job": "jobs.batch", "Service": "services"}


def install(name, edit=lambda _: None):
    """Return a function that adds the case to a cluster's namespace shop."""

    def fill(cluster):
        objects = load_case(name)
        edit(objects[0])
        for item in objects:
            add(cluster, _RESOURCES[item["kind"]], "shop", item["metadata"]["name"], item)

    return fill


def pods_served_by(serve):
    """Build a kubelet whose pods pass each connection to ``serve``, if they declare any port."""

    class ServedPods(HttpPods):
        def ready(self, pod):
            address = self._server_address(pod)
            if address and address not in self._listeners:
                self._listeners[address] = Listener(address, serve)
                self._proxy.update_ports()
            return Kubelet.ready(self, pod)

        def _server_address(self, pod):
            return (self.address(pod), PORT) if pod["spec"]["containers"][0].get("ports") else None

    return ServedPods


class StrictServer:
    """Answers with ``refusal`` unless a request has the ``header``, and keeps all requests."""

    def __init__(self, header="", refusal=400):
        self._header, self._refusal = header, refusal
        self.accepted, self.refused = [], []

    def __call__(self, connection):
        while request := connection.recv(4096).decode():
            is_accepted = self._header in request.split("\r\n")
            (self.accepted if is_accepted else self.refused).append(request)
            status = 200 if is_accepted else self._refusal
            connection.sendall(b"HTTP/1.1 %d \r\nContent-Length: 0\r\n\r\n" % status)
            if "Connection: close" in request:
                return
