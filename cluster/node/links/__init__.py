"""Measures this node's corosync links, keeps their history, and runs link changes."""
