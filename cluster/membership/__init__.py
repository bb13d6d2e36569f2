"""Changes of cluster membership, as workflows that act on a node through `host.py`."""
