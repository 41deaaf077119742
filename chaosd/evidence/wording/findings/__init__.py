"""Sentences for what samplers find: a weakness, its suggested fix, or why a check failed."""
