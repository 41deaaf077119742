"""What real callers saw, according to the metrics of a gateway or a mesh.

Read ``watch`` first. ``count`` queries the ``sources``, and ``cost`` says which errors even a
healthy workload can't avoid.
"""
