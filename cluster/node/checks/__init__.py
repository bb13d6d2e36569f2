"""Preflight checks, host checks and the comparison of all nodes."""
