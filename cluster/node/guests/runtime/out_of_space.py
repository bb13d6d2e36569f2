"""Resumes the VMs that QEMU paused on a full storage, once that storage has space again."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Callable, Iterable

from cluster.errors import QuireError
from cluster.guests import snapshots
from cluster.guests.volume_ids import storage_of
from cluster.hypervisor.base import Hypervisor, Run, disk_errors
from cluster.model import MachineState, StorageState
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.runtime.start_rule import StartRule
from cluster.node.storage.watch import StorageWatch

EVERY_S = 2.0
ENOUGH_BYTES, ENOUGH_SHARE = 1 << 30, 0.02  # the smaller one counts

log = logging.getLogger(__name__)


class OutOfSpace:
    def __init__(
        self,
        files: GuestFiles,
        hypervisor: Hypervisor,
        storages: StorageWatch,
        states: Callable[[], Iterable[MachineState]],
        rule: StartRule,
    ) -> None:
        self._files, self._hypervisor, self._storages = files, hypervisor, storages
        self._states, self._rule = states, rule

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(EVERY_S)
            for guest_id in [each.guest_id for each in self._states() if each.run == Run.IO_ERROR.value]:
                with contextlib.suppress(QuireError):  # it has stopped or left, or must wait for quorum
                    await self._resume(guest_id)

    async def _resume(self, guest_id: int) -> None:
        await self._rule.check_resume(guest_id)
        errors = await disk_errors(self._hypervisor, guest_id)
        config = self._files.here(guest_id).config
        volumes = dict(snapshots.volumes(config, config.main))
        if set(errors.values()) != {"nospace"} or config.main.get("lock") not in (None, "backup"):
            return
        if all(key in volumes and _has_space(self._storages.state(storage_of(volumes[key]))) for key in errors):
            log.info("Resuming VM %d, because its storage has space again.", guest_id)
            await self._hypervisor.resume(guest_id)


def _has_space(state: StorageState | None) -> bool:
    if state is None or not state.active or (state.metadata or 0) > 1 - ENOUGH_SHARE:
        return False
    return state.available >= min(ENOUGH_BYTES, state.total * ENOUGH_SHARE)
