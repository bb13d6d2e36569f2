"""Intercepts requests about HA guests: the agent would undo a start or stop that it did not make.

Such a request becomes a task that ends when the agent has carried it out.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from cluster.availability.files import Files
from cluster.availability.reservations import Purpose, Reservations
from cluster.availability.resources import guest_of
from cluster.availability.status import MOVING, Service
from cluster.control import guest_requests as requests
from cluster.control.conversation import Handler
from cluster.control.membership_requests import RemoveNode, Rename
from cluster.control.migration_requests import MigrateGuest
from cluster.control.request import Request
from cluster.deadline import time_limit
from cluster.errors import Conflict, NoQuorum, TaskFailed
from cluster.message import Message
from cluster.node.availability.editor import Editor
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.tasks import Task
from cluster.node.store.local_store import LocalStore
from cluster.node.store.quorum import store_failure
from cluster.node.tasks.details import because
from cluster.node.tasks.task_runner import TaskRunner

GUEST_REQUESTS = (
    requests.StartGuest,
    requests.EndGuest,
    requests.SuspendGuest,
    requests.DestroyGuest,
    requests.MakeTemplate,
    MigrateGuest,
)
WAIT_S, POLL_S = 3600.0, 0.1


class Interceptor:
    def __init__(
        self,
        store: LocalStore,
        tasks: TaskRunner,
        guest_files: GuestFiles,
        files: Files,
        editor: Editor,
        online: Callable[[], frozenset[str]],
        check_may_migrate: Callable[[str, int], None],
    ) -> None:
        self._store, self._tasks, self._guest_files = store, tasks, guest_files
        self._files, self._editor, self._online = files, editor, online
        self._check_may_migrate = check_may_migrate

    def wrap(self, kind: type[Request], handler: Handler) -> Handler:
        async def intercept(request: Any) -> Any:
            if isinstance(request, RemoveNode | Rename):
                if isinstance(request, Rename) or not request.evacuate:
                    self._check_node(request.node)
            elif isinstance(request, requests.EndGuest) and not self._guest_files.is_here(request.vmid):
                pass  # the handler stops a stray copy, and refuses anything else
            elif (sid := self._files.sid(request.vmid)) in self._files.resources:
                self._guest_files.here(request.vmid)
                return await self._handle(request, sid or "", lambda: handler(request))
            return await handler(request)

        return intercept if kind in (*GUEST_REQUESTS, RemoveNode, Rename) else handler

    def _check_node(self, name: str) -> None:
        if name in self._online() and (agent := self._files.agent(name)) and agent.is_active and agent.guards:
            raise Conflict(Message("{name} runs HA guests. Migrate them or disarm HA first.", name=name))

    async def _handle(self, request: Request, sid: str, proceed: Callable[[], Awaitable[Any]]) -> Any:
        files = self._files
        is_armed = files.is_managed(sid) and not files.status.disarm
        match request:
            case requests.DestroyGuest():
                if files.resources[sid].state == "started" and is_armed:
                    raise Conflict(Message("{sid} is managed by HA and is running. Shut it down first.", sid=sid))
            case requests.MakeTemplate() | requests.SuspendGuest(to_disk=True) if files.is_managed(sid):
                raise Conflict(
                    Message("{sid} is managed by HA and would be restarted. Disable HA for it first.", sid=sid)
                )
            case requests.EndGuest() if not self._store.replica.writable:
                # A clean shutdown is allowed while the lease runs out.
                is_undone = request.how in ("stop", "shutdown") and files.resources[sid].state == "started"
                warning = Message(
                    "This node is read-only, so the stop is not recorded and HA will start {sid} again. "
                    "To prevent that, set its requested state to stopped on a writable node.",
                    sid=sid,
                )
                with because(warning=warning if is_undone else ""):
                    return await proceed()
            case requests.StartGuest() if files.is_managed(sid) and not self._store.replica.writable:
                raise NoQuorum(self._cannot_start(sid))
            case requests.StartGuest() if files.is_managed(sid) and (request.machine or request.force_cpu):
                raise Conflict(f"{sid} is managed by HA, which starts it from its config. Omit machine and force-cpu.")
            case requests.StartGuest() | requests.EndGuest(how="stop" | "shutdown") if files.is_managed(sid):
                upid = await self._request_state(request, sid, is_armed)
                return {"upid": upid} if upid else await proceed()
            case MigrateGuest() if is_armed and sid in files.status.service_status:
                return await self._migrate(request, sid, proceed)
        return await proceed()

    def _cannot_start(self, sid: str) -> str:
        if failure := store_failure(self._store):
            return Message("{sid} is managed by HA, and cannot start on this node. {reason}", sid=sid, reason=failure)
        return Message("{sid} is managed by HA, and cannot start without quorum.", sid=sid)

    async def _request_state(self, request: requests.StartGuest | requests.EndGuest, sid: str, is_armed: bool) -> str:
        """Stores the requested state even while HA is disarmed, so that arming does not undo it. Returns "" if the
        request is handled as for any guest: a hard stop must also work while the agent waits for a shutdown."""
        service, starts = self._files.status.service_status.get(sid), isinstance(request, requests.StartGuest)
        timeout_s = 0 if isinstance(request, requests.EndGuest) and request.how == "stop" else request.timeout_s
        command = f"stop {sid} {timeout_s}" if not starts and timeout_s is not None else ""
        if service is not None and service.state == "error":
            command = f"retry {sid}"
        state = "started" if starts else "disabled" if self._files.resources[sid].state == "disabled" else "stopped"
        await self._editor.change_resource(sid, {"state": state}, request.user, command=command if is_armed else "")
        if not is_armed or (timeout_s == 0 and not starts and service is not None and service.state == "request_stop"):
            return ""

        def is_done(current: Service) -> bool:
            return (current.state == "started" and bool(current.running)) if starts else current.state == "stopped"

        return self._start_waiting("hastart" if starts else "hastop", sid, request.user, is_done)

    async def _migrate(self, request: MigrateGuest, sid: str, proceed: Callable[[], Awaitable[Any]]) -> Any:
        self._check_may_migrate(request.user, request.vmid)
        companions, blocking = self._editor.blocking(sid, request.target)
        reservations = Reservations(self._files, self._guest_files.node, Purpose.OPTIONAL)
        if obstacle := reservations.obstacle(request.vmid, request.target):
            raise Conflict(obstacle)
        if blocking:
            raise Conflict(Message("An HA rule does not allow {sid} on {target}.", sid=sid, target=request.target))
        if not companions:
            return await proceed()
        await self._editor.command(f"migrate {sid} {request.target}", request.user)

        def is_done(current: Service) -> bool:
            if current.state not in MOVING and not current.cmd and current.node != request.target:
                raise TaskFailed(current.reason or f"{sid} stays on {current.node}.")
            return current.node == request.target

        return {"upid": self._start_waiting("hamigrate", sid, request.user, is_done)}

    def _start_waiting(self, type_: str, sid: str, user: str, is_done: Callable[[Service], bool]) -> str:
        def has_ended(requested: str) -> bool:
            if not self._files.is_managed(sid) or self._files.resources[sid].state != requested:
                raise TaskFailed(Message("The requested state of {sid} was changed in the meantime.", sid=sid))
            service = self._files.status.service_status.get(sid)
            if service is None or any(sid in each.split() for each in self._files.commands):
                return False
            if service.state in ("error", "freeze"):
                raise TaskFailed(service.reason)
            return is_done(service)

        async def work(task: Task, requested: str = self._files.resources[sid].state) -> None:
            task.log(f"Waiting for HA to carry out the request for {sid}.")
            try:
                async with time_limit(WAIT_S):
                    while not has_ended(requested):  # noqa: ASYNC110 - the tree has no event for it
                        await asyncio.sleep(POLL_S)
            except TimeoutError:
                raise TaskFailed(
                    Message("Timed out waiting for HA. The High availability page shows the reason.")
                ) from None

        # This task must not lock the guest, because the agent's task does.
        return self._tasks.start(type_, str(guest_of(sid)), user, work)
