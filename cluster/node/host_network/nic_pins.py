"""Keeps the files that pin the names of this host's NICs up to date, in /etc and in the initramfs."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Collection
from pathlib import Path

from cluster.errors import QuireError
from cluster.netconfig import kernel, nic_names
from cluster.netconfig.trial import files
from cluster.netconfig.trial.journal import Journal
from cluster.node.host import initramfs
from cluster.node.host.files import text_of

log = logging.getLogger(__name__)


class NicPins:
    """A pin repeats the name that a NIC has, so it is no part of a network change and is never rolled back."""

    def __init__(self, journal: Journal) -> None:
        self._journal = journal

    async def watch(self, applied: asyncio.Event) -> None:
        """Updates the pins now, and after each change of the network."""
        while True:
            is_needed = applied.is_set()
            applied.clear()
            try:
                await self.update(await kernel.state(), is_needed=is_needed)
            except (QuireError, OSError) as error:
                log.error("The names of the NICs may change when a card is added: %s", error)
            await applied.wait()

    async def update(self, state: kernel.State, *, is_needed: bool) -> None:
        """A host whose NICs neither Quire nor a bridge or bond uses is left alone."""
        is_needed |= any("master" in state.links[name] for name in nic_names.nics(state))
        written = await asyncio.to_thread(self._write, state, is_needed)
        if written and await initramfs.include(written):
            log.info("Rebuilt the initramfs with the names of the NICs.")

    def _write(self, state: kernel.State, is_needed: bool) -> Collection[Path]:
        pins = {each: text_of(each) for each in nic_names.FOLDER.glob(nic_names.PINS)}
        old = list(nic_names.FOLDER.glob(nic_names.OLD_PINS))
        if not (is_needed or pins or old):
            return ()
        wanted = nic_names.files(state, pins)
        # The check at the next boot restores nothing if a file of the last change is gone.
        untested = edit.new if (edit := self._journal.load().unbooted) else {}
        replaced = [each for each in old if each.with_name(each.name.replace("98", "97", 1)) in wanted]
        files.write(files.planned({**wanted, **{each: None for each in replaced if str(each) not in untested}})[1])
        return wanted.keys()
