"""The campaign on real Ceph: Quire's actions mixed with Ceph's own commands, dead disks and dead nodes.

The tables are `actions.py`, `natives.py` and `reasons.py`. `invariants.py` judges Quire by what `client.py` sees, which
uses only librados. `twin.py` compares the simulated Ceph with the real one.
"""
