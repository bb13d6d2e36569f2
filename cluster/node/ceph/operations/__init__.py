"""Starts Ceph's cluster-wide operations, and carries out this node's steps in them."""
