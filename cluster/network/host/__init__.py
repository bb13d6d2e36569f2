"""The network interfaces of one host, and changes to them. Pure."""
