"""Tests of chaosd/review."""
