"""The environment of the Go programs that tests start."""

from __future__ import annotations

RARE_GC = {"GOGC": "400", "GOMEMLIMIT": "1GiB"}
"""Trades memory for CPU. See https://go.dev/doc/gc-guide#GOGC"""
