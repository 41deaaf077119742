"""Add up the kills of each workload for ``chaosd report``.

One kill says little. An owner wants to know whether a service needs a fix, and a platform team
which fix helps the most services. For example, thousands of kills become "300 services: 190 need a
fix", and one cause in a shared chart.

Read ``judgement`` first: it builds the report. ``progress`` decides a workload's status, ``tally``
counts its kills, and ``overview`` sums up the fleet. All of it is pure.
"""
