"""The network client that tests a workload during a kill: connections, GETs and gRPC health calls.

The samplers say where to send and when. This package sends, and turns each answer or error into a
``Sample``. A workload may answer anything, so time and size are always limited.

- :mod:`chaosd.measure.client.dial` makes the tries, and decides which have failed. Read it first.
- :mod:`chaosd.measure.client.first_request` finds out whether a proxy lets a request through.
- :mod:`chaosd.measure.client.proxy_errors` tells a proxy's errors from the application's.
- :mod:`chaosd.measure.client.http1` speaks HTTP/1.1.
- :mod:`chaosd.measure.client.channel` speaks gRPC.
- :mod:`chaosd.measure.client.wire` is the socket below both, with those limits.
"""
