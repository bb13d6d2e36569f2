"""Safety properties (A1-A20), coverage goals (S1-S15) and liveness properties (E1-E5).

A property is a function that returns a message if it is violated. `always.py` checks single events, `at_rest.py` the
whole run, `sometimes.py` the coverage and `eventually.py` the final state. Three are checked elsewhere, or in part:

- A18 (a generated corosync.conf parses, its version rises): `tests/corosync/test_conf.py`, with corosync itself
  in `tests/live_corosync/`; a line of `node:votes` stands for the file here.
- A20 (the same seed is the same trace): about two runs, so `tests/simulation/test_story.py`.
- A15 covers only file contents; passwords and keys never reach the core.
"""
