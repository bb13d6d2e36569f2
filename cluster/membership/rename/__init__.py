"""Renaming a node or the cluster."""
