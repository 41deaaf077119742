"""Tests of reading manifests from files."""
