"""Tests of what chaosd measures during a kill."""
