"""What a node has to set up for the VNets, and what it reports about them. Pure."""
