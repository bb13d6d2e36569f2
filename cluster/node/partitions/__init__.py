"""Heals partial partitions. `cluster/membership/partitions/` decides."""
