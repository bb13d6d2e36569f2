"""The first boot, the record of the host settings, and answer files for other nodes."""
