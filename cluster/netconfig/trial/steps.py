"""The steps that end a trial. The caller holds the journal's lock. Each can be repeated after a crash."""

from __future__ import annotations

import contextlib
import logging
import shutil

from msgspec.structs import replace

from cluster.deadline import time_limit
from cluster.errors import Conflict, QuireError, Unavailable
from cluster.message import Message
from cluster.netconfig import managers, routing
from cluster.netconfig.direct.manager import Direct
from cluster.netconfig.trial import files
from cluster.netconfig.trial.journal import Edit, Journal, Record
from cluster.network.host.model import Change

STEP_S = 120.0

log = logging.getLogger(__name__)


def commit(journal: Journal, record: Record) -> None:
    """Write the files. Until the last step, `finish` still rolls back."""
    assert record.trial is not None
    edit = record.trial.edit
    for path, content in files.read(edit.old).items():
        if content != edit.old[path]:
            raise Conflict(Message("{path} was edited while the change was being tested.", path=path))
    earlier = record.unbooted
    is_sequel = earlier is not None and earlier.manager == edit.manager and files.read(earlier.new) == earlier.new
    unbooted = _merged(earlier, edit) if earlier is not None and is_sequel else edit
    files.keep_copies(edit.old, journal.folder / "previous")
    record.trial = replace(record.trial, phase="writing")
    journal.save(record)
    files.write(edit.new)
    before, after = edit.change.before.keys(), edit.change.after.keys()
    record.created = (record.created - (before - after)) | (after - before)
    record.trial = replace(record.trial, phase="committed")
    if edit.manager != Direct.name:  # whose files the daemon applies, after the boot check
        record.unbooted = unbooted
    journal.save(record)


async def finish(journal: Journal, record: Record, reason: str = "") -> None:
    """Settle a committed trial, and roll back any other. With a `reason`, leave the outcome for the daemon's task."""
    if (trial := record.trial) is None:
        return
    edit, has_rebooted = trial.edit, not trial.folder.exists()
    if trial.phase == "writing":
        with routing.following_file() if has_rebooted else contextlib.nullcontext():
            files.write(edit.old)
    try:
        async with time_limit(STEP_S):
            if trial.phase != "committed" and not has_rebooted:
                try:
                    await managers.named(edit.manager, journal.folder).deactivate(edit.change, trial.scratch)
                finally:
                    routing.deactivate(trial.scratch)
            elif trial.phase == "writing":
                await managers.named(edit.manager, journal.folder).reload(edit.change)
            elif not has_rebooted:
                await _settle(journal, record)
    except TimeoutError:
        raise Unavailable(Message("{program} did not finish in time.", program=edit.manager)) from None
    if reason and trial.upid:
        cause = "The host rebooted." if has_rebooted else reason
        record.outcomes[trial.upid] = "OK" if trial.phase == "committed" else f"The change was rolled back. {cause}"
    record.trial = None
    journal.save(record)
    shutil.rmtree(trial.folder, ignore_errors=True)


async def _settle(journal: Journal, record: Record) -> None:
    assert record.trial is not None
    edit = record.trial.edit
    try:
        await managers.named(edit.manager, journal.folder).settle(edit.change, record.trial.scratch)
    except QuireError as error:  # the change is in force and persisted
        log.warning("The temporary network configuration stays until the next boot: %s", error)


def _merged(first: Edit, second: Edit) -> Edit:
    """The way back leads to the files that the host has booted with."""
    change = Change(first.change.before, second.change.after)
    return Edit(first.manager, change, second.old | first.old, first.new | second.new, first.responded, second.responds)
