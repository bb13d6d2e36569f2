"""A simulated Ceph for nodes that share one machine. It starts no process and opens no connection."""
