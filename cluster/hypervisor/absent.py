"""No machines at all: for nodes that share one host, where only one could have its hypervisor."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from cluster.errors import Unavailable
from cluster.hypervisor.backups import MachineBackups
from cluster.hypervisor.base import Abilities, Adopted, Foreign, Run, RunEvent, Usage
from cluster.hypervisor.cpus import Cpus
from cluster.hypervisor.migrator import Migrator
from cluster.message import Message

REASON = Message("This node shares its host with other nodes and cannot run guests.")


class _Refusing:
    def _refuse(self, *_given: Any, **_options: Any) -> Any:
        raise Unavailable(REASON)

    dirty_rate = mark = listening = send = progress = allow_pause = has_stayed = unmark = _refuse
    expect = connect = open = reclaim = released = software = _refuse
    catalog = of_running = refusal = restore_refusal = _refuse
    begin = end = forget = frozen = thaw = pull = screen = _refuse


class NoHypervisor:
    opens_disks = False
    cpus: Cpus = _Refusing()
    migrator: Migrator = _Refusing()
    backups: MachineBackups = _Refusing()

    async def abilities(self, *, retest_kvm: bool = False) -> Abilities:
        return Abilities(problem=REASON)

    async def running(self) -> dict[int, Run]:
        return {}

    async def usage(self) -> list[Usage]:
        return []

    def know(self, adopted: Adopted) -> None:
        return

    async def foreign(self) -> list[Foreign]:
        return []

    async def close(self) -> None:
        return None

    def subscribe(self, callback: Callable[[RunEvent], None]) -> Callable[[], None]:
        return lambda: None

    async def _refuse(self, *_given: Any, **_options: Any) -> Any:
        raise Unavailable(REASON)

    start = shut_down = stop = reset = pause = resume = attach = detach = change = monitor = ask_agent = _refuse
    mirror = end_mirror = console = save = restore = copy_memory = define = set_balloon = add_iothread = _refuse
    move_nics = command_line = define_secret = _refuse
