"""Cluster health, advice, pre-join checks and failure simulation. Pure."""
