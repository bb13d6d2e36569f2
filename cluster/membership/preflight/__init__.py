"""Checks that run before a node creates or joins a cluster."""
