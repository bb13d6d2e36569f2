"""Changing corosync links and node addresses."""
