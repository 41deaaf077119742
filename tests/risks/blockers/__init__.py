"""Tests of what blocks a drain."""
