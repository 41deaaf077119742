"""Measures the Kubernetes API during a kill of the cluster's own etcd, or of an API server.

Read ``meter`` first. It sends reads to the ``servers``, and ``stalls`` evaluates them.
"""
