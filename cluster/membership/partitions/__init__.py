"""Decides which nodes withdraw from corosync in a partial partition. Pure."""
