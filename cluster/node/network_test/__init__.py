"""The network test: nodes probe each other on every bridge, in every VLAN and at full MTU."""
