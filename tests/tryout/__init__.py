"""Tests of ``chaosd try``."""
