"""This host's bridges, bonds, VLAN interfaces and addresses: pending changes, apply and rollback."""
