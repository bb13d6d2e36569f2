"""Replication logic, without I/O.

`jobs.py` parses `replication.cfg`, `records.py` the records of replicas and runs. `volumes.py` selects the disks,
`schedule.py` the time, and `moves.py` updates jobs and replicas when their guest moves or is deleted.
"""
