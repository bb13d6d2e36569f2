"""Connections from a node to servers that a user names: which addresses are allowed, and downloads."""
