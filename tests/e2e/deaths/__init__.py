"""Nodes that die silently, on real kubelets. See docs/maintainers/testing.md."""
