"""Leaving a cluster, removing a node, and undoing a removal."""
