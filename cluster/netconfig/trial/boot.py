"""quire-network-check.service: tests the first boot with changed network files, and restores the previous ones.

The switch or the gateway may simply be down. So the previous files stay only if they work, and the new ones then fail a
second time.
"""

from __future__ import annotations

import asyncio
import functools
import logging
import os
from pathlib import Path

from cluster.errors import QuireError
from cluster.netconfig import kernel, managers, routing
from cluster.netconfig.trial import checks, files, steps
from cluster.netconfig.trial.journal import Edit, Journal, Record
from cluster.network.host.model import Addressing, Change, Interface

log = logging.getLogger(__name__)


async def check(journal: Journal) -> None:
    async with journal.locked() as record:
        await steps.finish(journal, record, "The host rebooted.")
        if (edit := record.unbooted) is None:
            return
        if record.is_switching:  # the last check was interrupted
            await _switch(journal, record, edit, _inverse(edit))
        if files.read(edit.new) != edit.new:
            log.info("The network files have been edited since Quire wrote them, so they are left alone.")
        elif not await _test(edit):
            log.info("The changed network configuration works.")
        elif not await _decide(journal, record, edit):
            record.is_switching = False
            journal.save(record)
            return
        record.unbooted, record.is_switching = None, False
        journal.save(record)


async def _decide(journal: Journal, record: Record, edit: Edit) -> bool:
    """Return false if neither configuration works."""
    undo = _inverse(edit)
    log.warning("The changed network configuration does not work. Trying the previous one.")
    await _switch(journal, record, undo, edit)
    old_problems = await _test(undo)
    log.warning("The previous one %s. Trying the changed one again.", "fails too" if old_problems else "works")
    await _switch(journal, record, edit, undo)
    if old_problems:
        return False
    if problems := await _test(edit):
        log.error("Restoring the previous network configuration. %s", " ".join(problems))
        files.keep_copies(edit.new, journal.folder / "rejected")
        await _switch(journal, record, undo, edit)
        await _test(undo)
        record.restored = " ".join(problems)
        record.rejected |= edit.change.after.keys() - edit.change.before.keys()
    return True


async def _switch(journal: Journal, record: Record, to: Edit, away_from: Edit) -> None:
    record.is_switching = True
    journal.save(record)
    with routing.following_file():
        files.write(to.new)
    try:
        await managers.named(to.manager, journal.folder).reload(away_from.change)
    except QuireError as error:  # the test decides
        log.error("%s", error)


async def _test(edit: Edit) -> list[str]:
    return await checks.wait(functools.partial(_problems, edit), log.info)


async def _problems(edit: Edit) -> list[str]:
    """Only what the other configuration could repair: a lost address, or a host that reaches nobody."""
    state, started = await kernel.state(), [each for each in edit.change.before.values() if each.autostart]
    static = {address for each in started for address in (*each.ipv4.addresses, *each.ipv6.addresses)}
    had_dhcp = any(each.ipv4.leased for each in started)
    holders = []
    for name in edit.change.names:
        if (interface := edit.change.after.get(name)) is not None and interface.autostart:
            kept = tuple(each for each in (*interface.ipv4.addresses, *interface.ipv6.addresses) if each in static)
            keeps_dhcp = had_dhcp and interface.ipv4.method == "dhcp" and bool(interface.ipv4.leased)
            if kept or keeps_dhcp:
                addressing = Addressing(method="dhcp" if keeps_dhcp else "static", addresses=kept)
                holders.append(Interface(name=name, type=interface.type, ipv4=addressing))
    if problems := list(checks.local_problems(checks.Expected(tuple(holders)), state)):
        return problems
    silent = await checks.silent(edit.responds, state)
    return silent if len(silent) == len(edit.responds) else []


def _inverse(edit: Edit) -> Edit:
    change = Change(edit.change.after, edit.change.before)
    return Edit(edit.manager, change, edit.new, edit.old, edit.responds, edit.responded)


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    asyncio.run(check(Journal(Path(os.environ.get("QUIRE_STATE") or "/var/lib/quire"))))
