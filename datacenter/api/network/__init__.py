"""Endpoints for host networks, SDN and the firewall."""
