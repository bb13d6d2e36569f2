"""Keeps a node manageable while the file system of its state directory is full."""
