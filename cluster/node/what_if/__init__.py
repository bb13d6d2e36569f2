"""The failure simulator's handler. The logic is in `cluster/health/what_if/`."""
