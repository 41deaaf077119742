"""Writes the dashboards in deploy/monitoring, and the chart's copies of them and of the alerts."""

from tools.monitoring.files import write

write()
