"""Uploaded releases: verified on every node, and offered to apt as a local source."""
