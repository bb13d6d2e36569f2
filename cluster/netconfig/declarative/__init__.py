"""What the adapters for systemd-networkd and NetworkManager share: both managers act on a file per interface."""
