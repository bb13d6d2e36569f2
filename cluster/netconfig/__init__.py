"""Adapters for the programs that configure a host's network: iproute2 and the network managers."""
