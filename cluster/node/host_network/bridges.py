"""/nodes/{node}/bridges: creates or deletes one bridge at once, without touching the pending changes."""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Awaitable, Callable

from cluster.control.access_requests import flag
from cluster.control.network_requests import BridgeRow
from cluster.errors import Busy, Conflict, InvalidInput, NotFound
from cluster.message import Message
from cluster.network.host import edits, pending
from cluster.network.host.model import Change
from cluster.network.host.usage import Usage
from cluster.network.host.values import refused
from cluster.node.host_network.applies import Applies, Run
from cluster.node.host_network.changes import NetworkChanges
from cluster.node.host_network.host import Host

TASK_TYPE = "bridge"


class Bridges:
    def __init__(
        self, host: Host, applies: Applies, changes: NetworkChanges, usage_of: Callable[[str], Awaitable[Usage]]
    ) -> None:
        self._host, self._applies, self._changes, self._usage_of = host, applies, changes, usage_of

    async def rows(self) -> list[BridgeRow]:
        links, layout, rows = (await self._usage_of("")).links, await self._applies.layout(), []
        for name, bridge in sorted(layout.items()):
            if bridge.type == "bridge" and name in links:
                ports, own = sorted((*bridge.ports, *links[name].guest_ports)), flag(name in self._host.created())
                row, run = BridgeRow(bridge=name, ports=ports, own=own, nat=flag(links[name].nat)), self._trial(name)
                rows.append(row | {"until": int(run.until_s)} if run and run.until_s else row)
        return rows

    async def create(self, name: str, port: str, confirm_s: int, user: str) -> str:
        """Returns the ID of the task once the bridge waits for its confirmation."""
        self._applies.check_ready()
        used, layout = await self._usage_of(""), await self._applies.layout()
        if port not in layout:
            raise refused("port", Message("{name} does not exist on this node.", name=port))
        try:
            after = edits.create(layout, name, {"type": "bridge", "bridge_ports": port, edits.TAKE_OVER: "1"})
            run = Run(pending.extended(Change(layout, layout), after), confirm_s, TASK_TYPE, name)
            await self._changes.apply_alone(run, user, used)
        except InvalidInput as error:
            fields = {"bridge" if key == "iface" else "port": reason for key, reason in error.fields.items()}
            raise InvalidInput(error.message, fields=fields) from None
        with contextlib.suppress(Busy):  # the caller can follow the task
            await run.wait(run.tested)
        return run.upid

    async def confirm(self, name: str) -> None:
        if self._trial(name) is None:
            raise NotFound(Message("Bridge {name} is not pending confirmation. It may have timed out.", name=name))
        await self._applies.confirm()

    async def remove(self, name: str, user: str) -> None:
        # Only running guests count here, as in release 0.2.0.
        used, layout = dataclasses.replace(await self._usage_of(""), nics=[]), await self._applies.layout()
        if name not in self._host.created() or name not in layout or layout[name].type != "bridge":
            raise NotFound(Message("Bridge {name} is not managed by Quire. Remove it on the host.", name=name))
        try:
            run = Run(pending.extended(Change(layout, layout), edits.delete(layout, name, {edits.TAKE_OVER: "1"})))
            await self._changes.apply_alone(run, user, used)
        except InvalidInput as error:
            raise Conflict(error.message) from None
        await run.wait(run.ended)

    def _trial(self, name: str) -> Run | None:
        run = self._applies.unconfirmed()
        return run if run and name in run.change.after and name not in run.change.before else None
