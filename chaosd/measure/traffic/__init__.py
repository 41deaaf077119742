"""Counts the errors that real clients got during a kill, from the metrics of a gateway or a mesh.

chaosd's own test requests can miss what users see. So, if Prometheus is configured, chaosd also
asks it how the request counters of a Service grew before and after the kill. This package stores
those figures in the kill's record, and :mod:`chaosd.evidence.traffic_rule` judges them.

- ``victim_errors`` runs all this for each kill, and stores the counts. Read it first.
- ``bystander_errors`` counts the Services that the kill didn't hit, and ``calm`` says how unusual
  their errors are.
- ``sources`` lists the gateways and meshes, with their metrics, and ``prometheus`` queries
  Prometheus.
- ``namesakes`` checks that a metric doesn't include another Service with a similar name.
- ``count`` reduces the growth of the counters to a few figures.
- ``allowance`` says for how long even a well-built workload may fail in such a kill.
- ``earlier_kills`` and ``other_kills`` say whether chaosd's other kills confirm or explain the
  errors.
"""
