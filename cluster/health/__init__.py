"""Host checks: facts about a host in, findings with their fixes out. Pure. `cluster/node/checks/` collects facts."""
