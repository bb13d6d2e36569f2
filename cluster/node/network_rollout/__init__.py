"""Applies a change to the host network of several nodes, one at a time."""
