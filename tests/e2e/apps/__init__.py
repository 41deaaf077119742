"""Real application frameworks, on real kubelets."""
