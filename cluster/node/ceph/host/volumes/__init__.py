"""The disks and logical volumes of OSDs."""
