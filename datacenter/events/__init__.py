"""Datacenter → Activity Log: the tasks, changes, alerts and cluster events of all nodes on one timeline."""
