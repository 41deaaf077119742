"""Requests through a workload's load balancer, during an eviction. Read ``sampler`` first.

``search`` finds the way in, ``guard`` says whether it may be called, ``samples`` calls it, and
``check`` judges the answers.
"""
