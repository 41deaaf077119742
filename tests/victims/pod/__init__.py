"""Tests of chaosd/victims/pod."""
