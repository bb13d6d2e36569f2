"""A node's PCI and USB devices, and the mappings that name them across the cluster."""
