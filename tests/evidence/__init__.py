"""Tests of what kills prove."""
