"""Tests of the forecast for a zone outage."""
