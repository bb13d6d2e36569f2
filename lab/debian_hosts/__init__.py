"""Whole Debian servers under QEMU, with their own kernel, systemd and AppArmor, for `tests/hosts/`."""
