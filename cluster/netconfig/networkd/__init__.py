"""The adapter for systemd-networkd, also where netplan generates its files."""
