"""The page Datacenter → Firewall, and the Firewall sections of nodes and guests."""
