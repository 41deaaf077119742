"""Kills during which somebody else changes the workload."""
