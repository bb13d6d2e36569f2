"""Ceph's part in maintenance mode, reboots, shutdowns and rolling updates."""
