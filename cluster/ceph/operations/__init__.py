"""Ceph's cluster-wide operations: their preflight checks, their plans and their record. Pure."""
