"""Ceph's packages, daemons and disks on this host."""
