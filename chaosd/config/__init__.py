"""The configuration's model and value types. ``chaosd.loading`` reads files into it.

Read ``model`` first. docs/configuration.md is generated from its docstrings.
"""
