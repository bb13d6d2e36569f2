"""Changes of cluster membership, as workflows that act on a node through `host.py`.

Each package imports only those before it: workflow, votes, preflight, join, removal, then links and rename."""
