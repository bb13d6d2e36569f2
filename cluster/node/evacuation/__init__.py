"""Moves guests and replication jobs off a node before it leaves the cluster."""
