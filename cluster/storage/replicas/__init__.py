"""Transfers guests' disks to replicas on other nodes. Reasons: docs/decisions/backup.md.

The code blocks, so the daemon runs it in `worker.py` through `process.py`. `sending.py` is the source's side and
`receiving.py` the target's. Both use `disks.py` and `chunks.py`. `live_writes.py` has both sides of a live migration.
"""
