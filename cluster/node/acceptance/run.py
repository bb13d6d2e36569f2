"""One run of the test on the leading node: its progress, its results and its temporary VMs."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import secrets
import time
from collections.abc import AsyncIterator, Awaitable, Callable

from cluster.acceptance import guest, report
from cluster.control.acceptance_requests import CHECK_TITLES, AcceptanceResult, AcceptanceRun, Check, CheckStatus
from cluster.control.guest_requests import NextGuestId
from cluster.errors import Conflict, PeerError, QuireError, TaskFailed
from cluster.message import Message, clipped, joined
from cluster.node.acceptance.messages import ListBackups
from cluster.node.acceptance.records import Aborted, Temporary
from cluster.node.acceptance.vm import Nodes, Vm
from cluster.node.guests.tasks import Task
from cluster.shielding import shielded

# Far above the IDs that people use, and random, because several clusters may share a storage.
FIRST_ID, ID_CHOICES = 900_000_000, 99_000_000
FAILURES_MAX, MESSAGE_MAX = 100, 800  # the record must fit into one file of the store
RESULTS_PER_S = 20  # a long record is saved less often
FIXES: dict[type[QuireError], str] = {
    guest.DataLost: Message(
        "Check the node's RAM, disks and storage network before you run guests here, and report this."
    ),
    PeerError: Message("Check that the node is online, and run the test again."),
}


class Run:
    def __init__(self, nodes: Nodes, task: Task) -> None:
        self.nodes, self.records, self._task = nodes, nodes.records, task
        self._ids = itertools.count(FIRST_ID + secrets.randbelow(ID_CHOICES))
        self._began_s = self._saved_s = time.monotonic()
        self._done, self.planned = 0, 0  # checks
        self.record = AcceptanceRun(
            upid=task.upid,
            node=self.records.node,
            status="running",
            starttime=int(time.time()),
            seconds=0,
            step="",
            progress=0.0,
            hosts={},
            results=[],
        )

    async def perform(self, checks: Callable[[], Awaitable[None]]) -> None:
        """Raises TaskFailed if a check has failed."""
        try:
            await checks()
            self.record["status"] = "failed" if self._failures() else "passed"
        except BaseException as error:
            self.record["status"] = "stopped" if isinstance(error, asyncio.CancelledError) else "failed"
            if isinstance(error, Exception):
                reason = error.message if isinstance(error, QuireError) else Message("See the daemon's log.")
                self.note("host", self.records.node, "", "error", Message("The test ended early."), reason)
            with contextlib.suppress(QuireError):  # the watch then marks it as interrupted
                await self._save()
            raise
        self.record["progress"] = 1.0
        await self._save()
        if failures := self._failures():
            titles = joined(map(report.title, failures[:3]), "; ")
            raise TaskFailed(Message("Failed checks: {count}. {titles}", count=len(failures), titles=titles))

    def note(
        self, check: Check, node: str, subject: str, status: CheckStatus, message: str = "", advice: str = ""
    ) -> None:
        self._add(_result(check, node, subject, status, message, advice))

    async def announce(self, check: Check, node: str, subject: str = "") -> None:
        if len(self._failures()) >= FAILURES_MAX:
            raise Aborted(Message("The test was ended after {count} failures.", count=FAILURES_MAX))
        self.record["step"] = joined([node, joined([CHECK_TITLES[check], subject])], ": ")
        self.record["progress"] = round(min(self._done / self.planned, 0.99), 2) if self.planned else 0.0
        self._done += bool(self.planned)
        self._task.step(self.record["step"], self.record["progress"])
        is_long = check in ("watchdog", "failover", "reboot")
        if is_long or time.monotonic() - self._saved_s >= len(self.record["results"]) // RESULTS_PER_S:
            try:
                await self._save()
            except Aborted:
                raise
            except QuireError as error:  # expected while a reset node leaves the membership
                self._task.log(f"The progress was not saved: {error.message}")

    @contextlib.asynccontextmanager
    async def check(self, check: Check, node: str, subject: str, advice: str) -> AsyncIterator[AcceptanceResult]:
        """An error in the block becomes a failed result with `advice`, and the test continues."""
        await self.announce(check, node, subject)
        result, began_s = _result(check, node, subject, "ok"), time.monotonic()
        try:
            yield result
        except Aborted:
            raise
        except QuireError as error:
            reasons = (f"{key}: {reason}" for key, reason in error.fields.items() if reason not in error.message)
            message = joined([error.message, *reasons])
            result["status"] = "error"
            result["advice"] = FIXES.get(type(error)) or result["advice"] or advice
            result["message"] = message if message.endswith(".") else Message("{reason}.", reason=message)
        result["seconds"] = round(time.monotonic() - began_s, 1)
        self._add(result)

    @contextlib.asynccontextmanager
    async def vm(self, node: str, backup_storage: str = "") -> AsyncIterator[Vm]:
        """Reserves an ID, and afterwards deletes the VM and its backups on `backup_storage`."""
        state = self.records.state().node(node)
        if state is None or not (state.online or state.local):
            raise PeerError(Message("{name} is offline.", name=node))
        vmid = (await self.records.ask(NextGuestId(next(self._ids))))["vmid"]
        if backup_storage and await self.nodes.call(node, ListBackups(vmid, backup_storage)):
            raise Conflict(Message("The storage has a backup with the ID {vmid}. Run the test again.", vmid=vmid))
        await self.records.add(vmid, Temporary(self._task.upid, node, backup_storage))
        vm = Vm(self.nodes, vmid, is_simulated=state.simulates)
        try:
            yield vm
        finally:
            try:
                await shielded(vm.delete())
            except QuireError as error:
                advice = Message("The node keeps trying to delete the VM after the test.")
                self.note("cleanup", vm.node or node, f"VM {vmid}", "error", error.message, advice)

    def _add(self, result: AcceptanceResult) -> None:
        result["message"] = clipped(result["message"], MESSAGE_MAX)
        self.record["results"].append(result)
        if result["status"] == "warning":
            self._task.warn(report.line(result).partition(" ")[2])
        else:
            self._task.log(report.line(result))

    def _failures(self) -> list[AcceptanceResult]:
        return [each for each in self.record["results"] if each["status"] == "error"]

    async def _save(self) -> None:
        self._saved_s = time.monotonic()
        self.record["seconds"] = round(self._saved_s - self._began_s)
        await self.records.save(self.record)


def _result(
    check: Check, node: str, subject: str, status: CheckStatus, message: str = "", advice: str = ""
) -> AcceptanceResult:
    return AcceptanceResult(
        check=check, node=node, subject=subject, status=status, message=message, advice=advice, seconds=0.0
    )
