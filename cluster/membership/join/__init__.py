"""Joining a cluster: `workflow.py` runs on the new node, `add_node.py` on the member."""
