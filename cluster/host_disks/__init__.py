"""A node's physical disks: what they hold, their SMART health, and the commands that create a storage on them."""
