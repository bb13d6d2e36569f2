"""Starts, stops and restarts this node's Ceph daemons."""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import AsyncIterator, Collection
from pathlib import Path

from cluster.ceph import config, placement, safety
from cluster.ceph.maps import Daemon
from cluster.errors import NotFound, QuireError, Unavailable, wrong_field
from cluster.message import Message
from cluster.node.ceph.client import CephRefusal
from cluster.node.ceph.components.context import Context
from cluster.node.ceph.components.services import mark_down
from cluster.node.ceph.host.interface import Log
from cluster.shielding import shielded

_SERVICE = re.compile(r"ceph(?:\.target)?|(mon|mgr|osd|mds)(?:\.target|\.([A-Za-z0-9-]{1,200}))?")


class DaemonControl:
    """`force` skips the lock and the approval, for an administrator who has seen the refusal."""

    def __init__(self, context: Context, restarts: Path) -> None:
        """The directory `restarts` has a file for each daemon that is stopped for a restart."""
        self._ceph, self._restarts = context, restarts
        self._interrupted = [each.name for each in restarts.glob("*")]

    async def select(self, service: str = "") -> list[Daemon]:
        """The local daemons that Proxmox VE's parameter names: `ceph.target`, `osd` or `osd.3`. Raises NotFound."""
        config.check_deployed(self._ceph.store.tree)
        kind, name = _parsed(service)
        local = placement.in_order(await self._ceph.host.daemons())
        selected = [each for each in local if kind in (None, each.kind) and name in (None, each.id)]
        if name and not selected:
            raise NotFound(Message("{daemon} does not exist on {node}.", daemon=service, node=self._ceph.node))
        return selected

    async def check_present(self, service: str) -> None:
        """Raises NotFound if `select` omits a recorded daemon, as it does on a reinstalled node."""
        ceph, (kind, name) = self._ceph, _parsed(service)
        recorded = [each.daemon for each in placement.entries_of(ceph.store.tree, ceph.node) if each.state == "ready"]
        wanted = {each for each in recorded if kind in (None, each.kind) and name in (None, each.id)}
        if missing := safety.names(placement.in_order(wanted.difference(await ceph.host.daemons()))):
            raise NotFound(
                Message(
                    "{node} has no data of {daemons}. Delete these daemons and create them again.",
                    node=ceph.node,
                    daemons=missing,
                )
            )

    async def start(self, daemons: Collection[Daemon], log: Log) -> None:
        """Returns when all are up in Ceph's maps. Needs neither the lock nor Quire's quorum."""
        await self._launch(daemons, log)
        await self._await_up(daemons, log)

    async def check_stop(self, daemons: Collection[Daemon], *, owner: str = "", force: bool = False) -> None:
        """Also for a restart."""
        config.check_deployed(self._ceph.store.tree)
        if not force and await self._any_runs(daemons):
            self._ceph.lock.check_step(owner)
            safety.refuse(await self._ceph.approval.obstacle(daemons))

    async def stop(self, daemons: Collection[Daemon], log: Log, *, owner: str = "", force: bool = False) -> None:
        """Keeps the lock until they are down in Ceph's maps, so that the next approval sees it."""
        async with self._approved(daemons, Message("Stop {daemons}", daemons=safety.names(daemons)), owner, force):
            await asyncio.to_thread(self._forget_restart, daemons)
            await self._halt(daemons, log)
            for daemon in () if force else daemons:
                await self._ceph.wait.down(daemon)
        if not force:  # otherwise a script's next call would be refused because of outdated reports
            with contextlib.suppress(CephRefusal, Unavailable):
                await self._ceph.approval.await_reports(daemons)

    async def restart(self, daemons: Collection[Daemon], log: Log, *, owner: str = "", force: bool = False) -> None:
        """Restarts them together, and returns when all are up again."""
        async with self._approved(daemons, Message("Restart {daemons}", daemons=safety.names(daemons)), owner, force):
            try:
                await asyncio.to_thread(self._note_restart, daemons)
                await self._halt(daemons, log)
            finally:
                await shielded(self._relaunch(daemons, log))
            await self._await_up(daemons, log)

    async def finish_restarts(self, log: Log) -> None:
        """Starts the daemons that an earlier process stopped for a restart."""
        names, self._interrupted = self._interrupted, []
        if names:
            await self._relaunch([each for each in await self._ceph.host.daemons() if str(each) in names], log)

    def _note_restart(self, daemons: Collection[Daemon]) -> None:
        self._restarts.mkdir(exist_ok=True)
        for daemon in daemons:
            (self._restarts / str(daemon)).touch()

    @contextlib.asynccontextmanager
    async def _approved(
        self, daemons: Collection[Daemon], purpose: str, owner: str, force: bool
    ) -> AsyncIterator[None]:
        ceph = self._ceph
        config.check_deployed(ceph.store.tree)
        async with contextlib.AsyncExitStack() as stack:
            stack.callback(ceph.changed.emit)
            if not force and await self._any_runs(daemons):
                await ceph.approval.approve(daemons, await stack.enter_async_context(ceph.lock.held(owner, purpose)))
            yield

    async def _any_runs(self, daemons: Collection[Daemon]) -> bool:
        return any(map((await self._ceph.host.daemons()).get, daemons))

    async def _halt(self, daemons: Collection[Daemon], log: Log) -> None:
        for daemon in reversed(placement.in_order(daemons)):
            log(f"Stopping {daemon}")
            await self._ceph.host.stop(daemon)
            with contextlib.suppress(QuireError):
                await mark_down(self._ceph.client, daemon)

    async def _relaunch(self, daemons: Collection[Daemon], log: Log) -> None:
        await self._launch(daemons, log)
        await asyncio.to_thread(self._forget_restart, daemons)

    def _forget_restart(self, daemons: Collection[Daemon]) -> None:
        for daemon in daemons:
            (self._restarts / str(daemon)).unlink(missing_ok=True)

    async def _launch(self, daemons: Collection[Daemon], log: Log) -> None:
        """One failed disk must not keep the other daemons down."""
        errors = []
        for daemon in placement.in_order(daemons):
            log(f"Starting {daemon}")
            try:
                await self._ceph.host.start(daemon)
            except QuireError as error:
                log(error.message)
                errors.append(error)
        if errors:
            raise errors[0]

    async def _await_up(self, daemons: Collection[Daemon], log: Log) -> None:
        for daemon in placement.in_order(daemons):
            log(f"Waiting for {daemon} to join the cluster")
            await self._ceph.wait.up(daemon)
            if daemon.kind == "mon":  # the quorum may still have listed its previous process
                await self._ceph.wait.retrying(self._ceph.approval.refresh_quorum)
                await self._ceph.wait.up(daemon)
        self._ceph.changed.emit()


def _parsed(service: str) -> tuple[str | None, str | None]:
    """The type and the ID. None stands for all."""
    if (found := _SERVICE.fullmatch(service or "ceph")) is None:
        raise wrong_field("service", Message("must be ceph.target, a type such as osd, or a daemon such as osd.3"))
    return found[1], found[2]
