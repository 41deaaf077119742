"""A small simulated Kubernetes cluster with a real HTTP API. See docs/sandbox.md for its use.

It imports little from chaosd besides the types of Kubernetes objects. It has three layers, each
usable without the next:

1. `Cluster` stores the objects, and `scenarios` fills it. `Controllers` schedule, start, stop and
   replace pods, on a clock that you supply.
2. `Api` answers requests, without sockets.
3. `server.SandboxServer` serves the API on loopback, and runs the controllers.

Objects are dicts. Kinds are named as in `kubectl api-resources` ("pods", "deployments.apps").

A good reading order: cluster.py; controllers.py and pods.py (what happens by itself); rest.py,
writes.py and evictions.py (what requests do); api.py (how they fail). Traffic to pods goes through
services.py, kube_proxy.py and pod_server.py.
"""

from chaosd.sandbox import scenarios
from chaosd.sandbox.api import Api
from chaosd.sandbox.clock import ManualClock
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.requests import Request, Response

__all__ = ["Api", "Cluster", "Controllers", "ManualClock", "Request", "Response", "scenarios"]
