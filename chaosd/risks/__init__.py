"""Finds what is likely to break next, from the cluster or from manifests, without killing.

Read ``scan`` first, then ``rules``. ``cluster`` is the model that they share with ``blockers`` and
``zones``, and ``files`` fills it from manifests.
"""
