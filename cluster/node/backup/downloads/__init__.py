"""Downloads from a backup, for VMs and containers alike.

A `Reader` lists and reads one backup. A `Layout` says which header or file data is at each offset of a download.
A cursor in `pool.py` combines the two to produce the next chunk. Nothing is read unless a request is waiting for it.
"""
