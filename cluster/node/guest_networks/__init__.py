"""The interfaces that connect this node's guests: VLAN bridges and the cluster's virtual networks."""
