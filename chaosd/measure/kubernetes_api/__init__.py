"""Measures whether the Kubernetes API keeps answering while chaosd kills a part of it.

That is a member of the cluster's own etcd, or an API server. chaosd then sends test reads to every
API server, and looks for a *stall*: a time in which a server answers none.

- :mod:`chaosd.measure.kubernetes_api.meter` runs the test during a kill. Read it first.
- :mod:`chaosd.measure.kubernetes_api.servers` decides which kills get it, and lists the servers.
- :mod:`chaosd.measure.kubernetes_api.reader` sends one read.
- :mod:`chaosd.measure.kubernetes_api.stalls` finds the longest stall.
- :mod:`chaosd.measure.kubernetes_api.foresight` says beforehand what the test could show.
"""
