"""Benchmarks of chaosd's CPU time, memory and requests: ``python -m tools.benchmarks``.

Seconds differ between machines; ratios to a baseline from the same run differ much less. The
results and conclusions are in docs/maintainers/measurements.md.
"""
