"""Options that the API accepts for existing scripts but does not apply. The commands warn about them."""

from __future__ import annotations

from cluster.cli.arguments import Command

_BY_COMMAND = {
    "qm migrate": "with-conntrack-state",
    "pct destroy": "skiplock",
    "pct migrate": "online",
    "pveceph init": "pg_bits",
    "pveceph install": "repository allow-experimental",
    "resume": "nocheck",
    "shutdown": "keepActive",
    "stop": "keepActive",
}


def ineffective_options(command: Command) -> list[str]:
    name = command.alias_of or command.name
    return (_BY_COMMAND.get(f"{command.program} {name}") or _BY_COMMAND.get(name, "")).split()
