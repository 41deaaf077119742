"""Tests of chaosd/victims/control_plane."""
