"""The daemon's services for replicating guest disks to other nodes."""
