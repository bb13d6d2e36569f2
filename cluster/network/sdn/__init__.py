"""Cluster-wide guest networks: the SDN files, their validation and IPAM. Pure."""
