"""Charts and sparklines of nodes, guests and the cluster."""
