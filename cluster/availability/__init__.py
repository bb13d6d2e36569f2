"""High availability as a state machine without a clock or I/O. `cluster/node/availability/` drives it.

Start with `manager.py`; docs/internals/high-availability.md has the overview and the safety argument.
"""
