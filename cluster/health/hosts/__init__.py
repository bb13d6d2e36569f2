"""Host checks: facts about a host in, findings with their fixes out. `cluster/node/checks/` collects the facts."""
