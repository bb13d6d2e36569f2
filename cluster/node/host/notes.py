"""Warnings about this host, checked periodically: a missing address, or local files hidden by the mount."""

from __future__ import annotations

import asyncio
import ipaddress
from collections.abc import Callable, Sequence
from pathlib import Path

from cluster.membership.preflight.own_addresses import lost_addresses
from cluster.membership.versions import newest
from cluster.message import Message, listed
from cluster.model import HostNote
from cluster.node.host.interfaces import local_addresses, local_networks
from cluster.node.lifecycle import NodeService
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore

LOOK_EVERY_S = 5.0
NAMED_MAX = 3


class HostNotes(NodeService):
    """`hidden` lists the files under `mount`, and `lost` describes missing link addresses."""

    def __init__(
        self,
        name: str,
        address: str,
        mount: Path | None,
        hidden: Callable[[], Sequence[str]],
        lost: Callable[[], str],
        changed: Callable[[], None],
    ) -> None:
        self.found: tuple[HostNote, ...] = ()
        self.sources: list[Callable[[], tuple[HostNote, ...]]] = []  # of other services; called in a thread
        self._name, self._address, self._mount = name, address, mount
        self._hidden, self._lost, self._changed = hidden, lost, changed

    async def watch(self) -> None:
        while True:
            lost = self._lost()
            found = await asyncio.to_thread(self._check)
            if lost:
                title = Message("The address of {name} has changed", name=self._name)
                found = (HostNote("link-address", title, lost), *found)
            if found != self.found:
                self.found = found
                self._changed()
            await asyncio.sleep(LOOK_EVERY_S)

    def _check(self) -> tuple[HostNote, ...]:
        missing = _is_missing(self._address, local_addresses())
        hidden = self._hidden() if self._mount is not None else ()
        notes = (
            no_address(self._name, self._address) if missing else None,
            below_the_mount(self._name, self._mount, hidden) if self._mount is not None and hidden else None,
            *(note for source in self.sources for note in source()),
        )
        return tuple(note for note in notes if note is not None)


def lost_link_addresses(options: Options, store: LocalStore) -> str:
    if options.engine != "corosync" or not store.is_open:
        return ""
    return lost_addresses(newest(store.document(), store.own_copy()), options.name, local_networks())


def _is_missing(address: str, here: Sequence[str] | dict[str, str]) -> bool:
    """Loopback addresses and the wildcard address are always available."""
    wanted = ipaddress.ip_address(address)
    return not (wanted.is_loopback or wanted.is_unspecified) and str(wanted) not in here


def no_address(name: str, address: str) -> HostNote:
    sentence = Message(
        "The address {address} is not configured on {name}, so the node is unreachable there until its network is up.",
        address=address,
        name=name,
    )
    return HostNote("address", Message("Address missing on {name}", name=name), sentence)


def below_the_mount(name: str, mount: Path, hidden: Sequence[str]) -> HostNote:
    sentence = Message(
        "The configuration mount on {name} hides local files in {mount}: {names}. To import them, run mount --bind"
        " {parent} /mnt, copy them from /mnt/{folder} to {mount}, and delete the originals.",
        name=name,
        mount=mount,
        names=listed(hidden, NAMED_MAX) if len(hidden) > NAMED_MAX else ", ".join(hidden),
        parent=mount.parent,
        folder=mount.name,
    )
    return HostNote("hidden-files", Message("Hidden files under {mount}", mount=mount), sentence)
