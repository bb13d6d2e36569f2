"""Random guest operations that overlap on two real daemons, which are killed during and between them.

To run more seeds: `python -m tests.node.guests.races FIRST COUNT [ROUNDS]`. A seed fixes the operations, the steps at
which they pause, and the kills. The daemons' timing can still vary, so a failure prints its history.
"""
