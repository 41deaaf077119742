"""Add up the kills of each workload for ``chaosd report``, the status page and the metrics.

One kill, such as the eviction of a pod, says little. An owner wants to know whether a service needs
a fix, and a platform team which fix helps the most services. So this package takes the recorded
kills of the last 90 days and the workloads that run now (the *fleet*). For example, thousands of
kills become "300 services: 190 need a fix", and one cause in a shared Helm chart.

Read ``report`` first: it builds the report. ``standing`` decides what has become of each finding,
and ``progress`` a workload's status. ``tally`` counts its kills, and ``overview`` sums up the
fleet. Pages, JSON and metrics show those counts, and ``groups`` finds the services behind each.
Nothing here reads the cluster or the clock.
"""
