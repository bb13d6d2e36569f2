"""This node's physical disks, and the storages that are created on them."""
