"""The pending changes to this host's network: edit, check, apply and revert them."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

from cluster.control.access_requests import flag
from cluster.control.network_requests import ChangedInterface, InterfaceEdit, NetworkState, Preview
from cluster.errors import Changed, Conflict, QuireError
from cluster.message import Message, listed
from cluster.network.host import diff, edits, pending, rows, usage
from cluster.network.host.model import Change
from cluster.network.host.usage import Usage
from cluster.network.host.values import refused
from cluster.node.host_network.applies import Applies, Run
from cluster.node.host_network.host import Host
from cluster.node.host_network.pending_file import PendingFile

EDITS = {"create": edits.create, "update": edits.update, "delete": edits.delete}


class NetworkChanges:
    """`usage_of` takes the address of this host that the caller uses."""

    def __init__(
        self, host: Host, applies: Applies, file: PendingFile, usage_of: Callable[[str], Awaitable[Usage]]
    ) -> None:
        self._host, self._applies, self._file, self._usage_of = host, applies, file, usage_of
        self._lock = asyncio.Lock()

    async def pending(self) -> Change:
        return (await self._rebased())[0]

    async def state(self, caller_address: str) -> NetworkState:
        manager, used = await self._host.manager(), await self._usage_of(caller_address)
        change, conflicts = await self._rebased()
        shown = self._shown(change)
        state = NetworkState(
            manager=manager,
            interfaces=rows.detailed(shown, used),
            nics=[{"vmid": each.guest_id, "bridge": each.bridge, "tag": each.tag} for each in used.nics],
            changes=diff.changes_text(shown),
            digest=diff.digest(shown),
            confirm=flag(usage.needs_confirmation(shown)),
        )
        if self._applies.runs:
            run = self._applies.runs[-1]
            state["upid"] = run.upid
            if run.until_s:
                state["until"] = int(run.until_s)
        if self._applies.failure:
            state["failure"] = self._applies.failure
        try:
            _refuse_conflicts(conflicts)
            await self._check(change, used)
        except QuireError as error:
            state["problem"] = error.message
        return state

    async def edit(self, request: InterfaceEdit) -> Preview | None:
        async with self._lock:
            used = await self._usage_of(request.local_address)
            previous = await self._unconflicted()
            edited = EDITS[request.action](pending.settled(previous.after), request.iface, request.settings)
            change = pending.extended(previous, edited)
            if request.dry_run:
                await self._check(change, used)
                return _preview(change, used)
            # Problems that have arisen since the last edit must not block the edits that correct them.
            known = {each.key for each in usage.problems(previous, used)}
            for problem in usage.problems(change, used):
                if not problem.transient and problem.key not in known:
                    raise refused(problem.field, problem.reason)
            self._file.set(change)
            return None

    async def check(self, caller_address: str, digest: str) -> Preview:
        used, change = await self._usage_of(caller_address), await self._unconflicted()
        _check_digest(change, digest)
        await self._check(change, used)
        return _preview(change, used)

    async def apply(self, user: str, confirm_s: int, digest: str, caller_address: str) -> str:
        """Returns the ID of the task."""
        async with self._lock:
            used, change = await self._usage_of(caller_address), await self._unconflicted()
            self._applies.check_ready()
            _check_digest(change, digest)
            await self._check(change, used)
            run = Run(change, confirm_s, on_end=self._file.end)
            self._file.begin(change)
            try:
                self._applies.start(run, user, list(usage.warnings(change, used)))
            except QuireError:
                self._file.end(change, False)
                raise
            return run.upid

    async def apply_alone(self, run: Run, user: str, used: Usage) -> None:
        """Apply a change that is independent of the pending ones."""
        async with self._lock:
            self._applies.check_ready()
            await self._check(run.change, used)
            self._applies.start(run, user, [])

    async def revert(self, digest: str) -> None:
        async with self._lock:
            if digest:
                _check_digest(self._shown(await self.pending()), digest)
            if run := self._applies.unconfirmed():
                self._file.end(run.change, True)  # forget it, so that it does not become pending again
            self._file.set(None)
            await self._applies.roll_back()
            self._applies.failure = ""

    def _shown(self, change: Change) -> Change:
        """The pending changes, or else the change that is being applied."""
        return self._applies.runs[-1].change if self._applies.runs and not change.names else change

    async def _rebased(self) -> tuple[Change, list[str]]:
        layout = await self._applies.layout()
        return pending.rebased(self._file.pending, layout) if self._file.pending else (Change(layout, layout), [])

    async def _unconflicted(self) -> Change:
        change, conflicts = await self._rebased()
        _refuse_conflicts(conflicts)
        return change

    async def _check(self, change: Change, used: Usage) -> None:
        if not change.names:
            return
        if problems := usage.problems(change, used):
            raise refused(problems[0].field, problems[0].reason)
        if not self._applies.runs:  # otherwise the host is changing, and the task checks when its turn comes
            await self._host.check(change)


def _refuse_conflicts(names: list[str]) -> None:
    if names:
        raise Conflict(
            Message(
                "The configuration of {names} was changed on the host while changes to it were pending. Revert the "
                "pending changes and make them again.",
                names=listed(names),
            )
        )


def _check_digest(change: Change, digest: str) -> None:
    if digest and digest.lower() != diff.digest(change):
        raise Changed(Message("The pending network changes were modified in the meantime. Review them and try again."))


def _preview(change: Change, used: Usage) -> Preview:
    interfaces = change.before | change.after
    return Preview(
        changes=diff.changes_text(change),
        digest=diff.digest(change),
        interfaces=[
            ChangedInterface(iface=name, type=interfaces[name].type, state=rows.state(change, name))
            for name in change.names
        ],
        confirm=flag(usage.needs_confirmation(change)),
        warnings=list(usage.warnings(change, used)),
    )
