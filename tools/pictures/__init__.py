"""Pictures of the status page for README and docs, taken of the real one (`make pictures`)."""
