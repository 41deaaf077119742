"""Deliberate bugs, and ``python -m tests.planted``, which checks that tests catch them."""
