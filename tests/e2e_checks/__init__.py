"""Tests of the decisions that tests/e2e makes. They need no cluster."""
