"""Generates the Grafana dashboards. Run it with `make monitoring`.

Not part of the chaosd package. Panels and rows are in :mod:`tools.monitoring.rows` and
:mod:`tools.monitoring.resilience`. After a change, also run `make pictures`.

For an alert, edit deploy/monitoring/alerts.yaml, its runbook and
tests/tools/monitoring/test_alerts.py. Then run `make monitoring`, which copies it into the chart.
"""
