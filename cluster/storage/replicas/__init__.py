"""Copies of guests' disks for other nodes: read on one, and kept on the other. Reasons: docs/decisions/0128.

Blocking, in a process of its own: the daemon speaks with `worker.py` through `process.py`. `sending.py` is the source's
part, `keeping.py` the target's; both read and write `disks.py` and share `pieces.py`.
"""
