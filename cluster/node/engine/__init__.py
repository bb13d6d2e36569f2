"""Runs a clustered node's engine, and keeps it connected and on the committed corosync.conf."""
