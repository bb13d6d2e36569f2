"""Storages that hold block devices and datasets instead of files: RBD, ZFS and LVM-thin."""
