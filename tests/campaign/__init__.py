"""The campaign: every cluster operation under every adverse condition, on real daemons and real corosync.

The tables are `operations/`, `conditions.py`, `invariants.py` and `advice.py`. An operation records in `world.py` what
it promises, and the invariants compare that with what `facts.py` reads from the hosts. `runs.py` builds the sequences:
one for each cell of the grid, or a seeded life. `python -m tests.campaign --help` lists the commands.
"""
