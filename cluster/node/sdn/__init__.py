"""The cluster-wide SDN config: its changes, applying it, and IPAM."""
