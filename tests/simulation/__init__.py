"""A deterministic simulation of a cluster: real replicas with a simulated network, disks and clock.

`run.py` runs one seed. `network.py` models corosync, `world.py` the hosts and `process.py` their daemons. `clients.py`,
`requests.py`, `load.py` and `administrator.py` generate the workload, and `nemesis.py` the faults. `judge.py` checks
`properties/` and the client histories. `mutants.py` proves that those checks detect bugs.
"""
