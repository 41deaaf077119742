"""Tests of chaosd/victims/witness."""
