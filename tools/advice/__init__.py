"""Trials of the documented settings with the real programs, on loopback. See ``run.sh``."""
