"""The manager of a host that has none: Quire stores the settings itself, and the daemon applies them when it starts."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

import msgspec
from msgspec.structs import replace

from cluster import codec
from cluster.errors import InvalidInput, Unavailable
from cluster.message import Message
from cluster.netconfig import kernel, routing, topology
from cluster.netconfig.direct import converge, target
from cluster.netconfig.manager import Files
from cluster.network.host.model import Change, Interface


class Direct:
    name = "iproute2"

    def __init__(self, folder: Path) -> None:
        self._path = folder / "interfaces.json"

    async def is_in_use(self) -> bool:
        return True

    async def read(self, kernel: Mapping[str, Interface]) -> dict[str, Interface]:
        return self._stored()

    async def files(self, change: Change) -> Files:
        target.check(change, await kernel.state())
        stored = self._stored()
        for name in change.names:
            if name in topology.reconfigured(change) and any(
                "dhcp" in (each.ipv4.method, each.ipv6.method)
                for each in (change.before.get(name), change.after.get(name))
                if each is not None
            ):
                raise InvalidInput(
                    Message(
                        "{name} uses DHCP, which needs ifupdown, systemd-networkd or NetworkManager. None of them "
                        "manages this host.",
                        name=name,
                    )
                )
            stored.pop(name, None)
            after = change.after.get(name)
            # Whatever configured a NIC before its bridge was created configures it again.
            if after is not None and not (after.type == "eth" and after.addresses_from):
                stored[name] = replace(after, addresses_from="")
        return {self._path: codec.to_json(stored) if stored else None}

    async def activate(self, change: Change, scratch: Path) -> None:
        await converge.converge(converge.prepare(change, await kernel.state(), scratch), converge.takeovers(change))

    async def deactivate(self, change: Change, scratch: Path) -> None:
        await converge.converge(converge.recorded(scratch), persevere=True)

    async def settle(self, change: Change, scratch: Path) -> None:
        """There is no temporary configuration."""

    async def reload(self, change: Change) -> None:
        await converge.converge(target.for_change(Change(change.after, change.before), await kernel.state()))

    async def restore(self) -> None:
        """Apply the stored settings. An interface that exists keeps the addresses that it has received since."""
        if not (stored := {name: each for name, each in self._stored().items() if each.autostart}):
            return
        state = await kernel.state()
        layout = kernel.layout(state)
        after = layout | stored
        for name in stored.keys() - layout.keys():
            if not topology.master(after, name) and stored[name].ports:
                holders = sorted(each for each in topology.below(after, [name]) if state.addresses(each))
                after[name] = replace(stored[name], addresses_from=holders[0] if holders else "")
        change = Change({name: each for name, each in layout.items() if name not in stored}, after)
        await converge.converge(target.for_change(change, state), converge.takeovers(change), persevere=True)
        routing.restore(change, state)

    def _stored(self) -> dict[str, Interface]:
        try:
            return msgspec.json.decode(self._path.read_bytes(), type=dict[str, Interface])
        except FileNotFoundError:
            return {}
        except (OSError, msgspec.DecodeError) as error:
            raise Unavailable(Message("{path} cannot be read: {reason}", path=self._path, reason=error)) from None
