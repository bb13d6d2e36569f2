"""Deploys, operates and monitors Ceph on this node."""
