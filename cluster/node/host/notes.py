"""What is odd about this very machine, looked at again and again: an address is missing, files lie below the mount.

None of it keeps the daemon from its work; pages, `pvecm status` and the API name it with the other reasons.
"""

from __future__ import annotations

import asyncio
import ipaddress
from collections.abc import Callable, Sequence
from pathlib import Path

from cluster.membership.preflight.own_addresses import lost_addresses
from cluster.message import Message
from cluster.model import HostNote
from cluster.node.host.interfaces import local_addresses, local_networks
from cluster.node.lifecycle import NodeService
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore

LOOK_EVERY_S = 5.0
NAMED_MAX = 3


class HostNotes(NodeService):
    """`hidden` gives the names that lie below `mount`, `lost` says which addresses of its links the machine lacks, and
    `changed` is called when `found` is another."""

    def __init__(
        self, name: str, address: str, mount: Path | None, hidden: Callable[[], Sequence[str]],
        lost: Callable[[], str], changed: Callable[[], None],
    ) -> None:  # fmt: skip
        self.found: tuple[HostNote, ...] = ()
        self._name, self._address, self._mount = name, address, mount
        self._hidden, self._lost, self._changed = hidden, lost, changed

    async def watch(self) -> None:
        while True:
            lost = self._lost()
            found = await asyncio.to_thread(self._look)
            if lost:
                found = (
                    HostNote("link-address", Message("The address of {name} has changed", name=self._name), lost),
                    *found,
                )
            if found != self.found:
                self.found = found
                self._changed()
            await asyncio.sleep(LOOK_EVERY_S)

    def _look(self) -> tuple[HostNote, ...]:
        missing = _is_missing(self._address, local_addresses())
        hidden = self._hidden() if self._mount is not None else ()
        notes = (
            no_address(self._name, self._address) if missing else None,
            below_the_mount(self._name, self._mount, hidden) if self._mount is not None and hidden else None,
        )
        return tuple(note for note in notes if note is not None)


def lost_link_addresses(options: Options, store: LocalStore) -> str:
    if options.engine != "corosync" or not store.is_open:
        return ""
    return lost_addresses(store.document(), options.name, local_networks())


def _is_missing(address: str, here: Sequence[str] | dict[str, str]) -> bool:
    """A loopback network is there as a whole, and "any address" is always there."""
    asked = ipaddress.ip_address(address)
    return not (asked.is_loopback or asked.is_unspecified) and str(asked) not in here


def no_address(name: str, address: str) -> HostNote:
    sentence = Message(
        "The address {address} is not configured on {name}, so the node is unreachable there until its network is up.",
        address=address,
        name=name,
    )
    return HostNote("address", Message("Address missing on {name}", name=name), sentence)


def below_the_mount(name: str, mount: Path, hidden: Sequence[str]) -> HostNote:
    names = ", ".join(hidden[:NAMED_MAX]) + (
        Message(" and {count} more", count=len(hidden) - NAMED_MAX) if len(hidden) > NAMED_MAX else ""
    )
    sentence = Message(
        "The configuration mount on {name} hides local files in {mount}: {names}. To import them, run mount --bind"
        " {parent} /mnt, copy them from /mnt/{name2} to {mount}, and delete the originals.",
        name=name,
        mount=mount,
        names=names,
        parent=mount.parent,
        name2=mount.name,
    )
    return HostNote("hidden-files", Message("Hidden files under {mount}", mount=mount), sentence)
