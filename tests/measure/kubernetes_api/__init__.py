"""Tests of chaosd/measure/kubernetes_api."""
