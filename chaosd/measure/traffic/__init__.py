"""What real callers saw, according to the metrics of a gateway or a mesh.

Read ``watch`` first, which follows the victims. ``bystanders`` does that for other workloads.
``store`` asks Prometheus for the counters of the ``sources``, ``namesakes`` checks whose they are,
and ``count`` reduces their growth to figures. ``cost`` says which errors even a healthy workload
can't avoid. ``earlier`` and ``other_kills`` say what other kills mean for this one.
"""
