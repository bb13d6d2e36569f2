"""Keeps the host from interpreting the content of guest disks.

udev decides for each block device whether it is a guest's disk (`rules.py`). Such a device gets a link in one
directory, and loses its signature, its partitions and the links that are named after its content. Everything else
follows that directory: LVM's filter, the import of ZFS pools, and the initramfs.

`devices.py` reads the block devices, the pure `plan.py` decides which to hide, and `host.py` applies the result.
A device that the host depends on is never hidden (`host_use.py`).
"""
