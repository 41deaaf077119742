"""Asks JetStream's API, and prints the answer: nats_request.py SUBJECT JSON."""

import json
import sys

from wire import Nats

json.dump(Nats("nats").request(sys.argv[1], json.loads(sys.argv[2])), sys.stdout)
