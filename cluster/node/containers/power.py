"""Power actions on this node's containers. A wrong state is refused before the task starts."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable

from cluster.errors import Conflict, NoQuorum, QuireError, TaskFailed
from cluster.guests import adoption, changes, container, schema, snapshots
from cluster.guests.config import GuestConfig
from cluster.guests.drives import is_base, owner_of
from cluster.guests.properties import is_true, parse_properties
from cluster.guests.volume_ids import storage_of
from cluster.hypervisor.base import Run
from cluster.hypervisor.containers.base import ContainerHost, Paths
from cluster.message import Message
from cluster.node.guest_networks.vlans import VlanBridges
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.operations import Operations, wait_briefly
from cluster.node.guests.runtime.hooks import Hooks
from cluster.node.guests.runtime.power import GONE_S, Guard, down_s
from cluster.node.guests.runtime.start_rule import StartRule
from cluster.node.guests.tasks import Task, Work
from cluster.node.guests.volumes import removal
from cluster.node.guests.volumes.disks import Disks


class ContainerPower:
    def __init__(
        self,
        files: GuestFiles,
        operations: Operations,
        host: ContainerHost,
        disks: Disks,
        rule: StartRule,
        guard: Guard,
        vlans: VlanBridges,
        hooks: Hooks,
    ) -> None:
        self._files, self._operations, self.host, self._disks = files, operations, host, disks
        self._rule, self._guard, self._vlans, self.hooks = rule, guard, vlans, hooks
        self._starting: set[int] = set()

    async def start(self, guest_id: int, user: str, despite: str = "", debug: bool | None = None) -> str:
        self._files.here(guest_id)
        if await self.is_up(guest_id):
            raise Conflict(Message("CT {guest_id} already running", guest_id=guest_id))

        async def work(task: Task) -> None:
            await wait_briefly(lambda: bool(self._operations.brief_lock(guest_id)))
            await self.power_on(task, guest_id, despite=despite, debug=debug)

        return self._operations.tasks.start("vzstart", str(guest_id), user, work)

    async def end(
        self,
        guest_id: int,
        user: str,
        how: str,
        timeout_s: float | None = None,
        force: bool = False,
        skip_lock: bool = False,
    ) -> str:
        """`how`: stop, shutdown or reboot."""

        async def work(task: Task) -> None:
            if how == "reboot":
                await self._rule.check(guest_id)
            if how == "stop":
                async with self.hooks.stopping(task, guest_id):
                    await self.power_off(guest_id)
            else:
                await self.soft_off(task, guest_id, timeout_s or down_s(self._files.here(guest_id).config), force)
            if how == "reboot":
                await self.power_on(task, guest_id)
            else:
                await self._apply_after_stop(task, guest_id)

        return await self._of_running(f"vz{how}", guest_id, user, work, skip_lock and how != "reboot")

    async def _apply_after_stop(self, task: Task, guest_id: int) -> None:
        """The stop has succeeded in any case. What stays pending is applied at the next start."""

        def edit(config: GuestConfig) -> None:
            snapshots.check_unlocked(config)
            self._apply_pending(guest_id, config)

        try:
            if not (config := self._files.here(guest_id).config).pending:
                return
            snapshots.check_unlocked(config)  # instead of waiting for the task that holds the lock
            async with self._operations.mutex(guest_id):
                if not await self.is_up(guest_id):
                    await self._files.change(guest_id, edit, task.user)
        except QuireError as error:
            task.log(f"Pending changes are applied at the next start: {error.message}")

    def _apply_pending(self, guest_id: int, config: GuestConfig) -> None:
        before = config.copy()
        changes.apply_pending(config)
        removal.release(self._disks.ownership, guest_id, before, config)

    def stop_stray(self, guest_id: int, user: str) -> str:
        return self._operations.tasks.start("vzstop", str(guest_id), user, lambda _task: self.power_off(guest_id))

    async def pause(self, guest_id: int, user: str) -> str:
        return await self._of_running("vzsuspend", guest_id, user, lambda task: self.host.pause(guest_id))

    async def resume(self, guest_id: int, user: str) -> str:
        return await self._of_running("vzresume", guest_id, user, lambda task: self._resume(guest_id))

    async def _resume(self, guest_id: int) -> None:
        await self._rule.check_resume(guest_id)
        await self.host.resume(guest_id)

    async def is_up(self, guest_id: int) -> bool:
        return guest_id in self._starting or guest_id in await self.host.running()

    async def power_on(self, task: Task, guest_id: int, *, despite: str = "", debug: bool | None = None) -> None:
        def begin(config: GuestConfig) -> None:
            snapshots.check_unlocked(config, despite)
            if config.main.get("template") == "1":
                raise Conflict(Message("you can't start a CT if it's a template"))
            self._apply_pending(guest_id, config)

        await self.launch(task, guest_id, lambda: self._rule.begin(task, guest_id, begin), despite=despite, debug=debug)

    async def launch(
        self,
        task: Task,
        guest_id: int,
        before: Callable[[], Awaitable[None]] | None = None,
        *,
        despite: str = "",
        debug: bool | None = None,
    ) -> None:
        """Start a container from its current config, even if it is locked."""
        if guest_id in await self.host.running() or guest_id in self._starting:
            raise TaskFailed(Message("CT {guest_id} already running", guest_id=guest_id))
        self._starting.add(guest_id)
        try:
            await self.check_host()
            if before is not None:
                async with self._operations.mutex(guest_id):
                    await before()
            async with self.hooks.starting(task, guest_id), self._operations.mutex(guest_id):
                if before is not None:
                    snapshots.check_unlocked(self._files.here(guest_id).config, despite)
                await self._guard(guest_id)  # after the hook script, which may take minutes
                config = self._files.here(guest_id).config
                await self._vlans.prepare(config, task.warn)
                for note in config.notes:
                    task.log(note)
                for warning in schema.warnings(config.kind, config.main):
                    task.warn(warning)
                await self.unprotect_bases(guest_id, container.mounted(config.main).values())
                for warning in await self.protect(config):
                    task.warn(warning)
                paths = {} if adoption.is_adopted(config) else await self._disks.paths(container.mounted(config.main))
                if debug is not None:
                    config.main["debug"] = f"{debug:d}"  # for this start only
                await self._start_on_host(task, guest_id, config, paths)
        finally:
            self._starting.remove(guest_id)

    async def _start_on_host(self, task: Task, guest_id: int, config: GuestConfig, paths: Paths) -> None:
        try:
            for warning in await self.host.start(guest_id, config, paths):
                task.warn(warning)
        finally:
            if is_true(config.main.get("debug")):
                for line in await self.host.start_log(guest_id):
                    task.log(line)

    async def unprotect_bases(self, guest_id: int, volumes: Iterable[str]) -> None:
        """Before writing to the volumes of a template, or of a container that has been one."""
        for volume in volumes:
            if is_base(volume) and owner_of(volume) == guest_id:
                await self._disks.act(volume, "unprotect")

    async def protect(self, config: GuestConfig) -> list[str]:
        """Enable multi-mount protection on the writable volumes that other nodes can reach. Returns warnings."""
        shared = {}
        for key, volume in () if adoption.is_adopted(config) else container.mounted(config.main).items():
            options = parse_properties(config.main[key], "volume")
            is_written = not volume.startswith("/") and not is_true(options.get("ro"))
            if is_written and (self._disks.storage(storage_of(volume)).shared or is_true(options.get("shared"))):
                shared[key] = volume
        return await self.host.protect(await self._disks.paths(shared)) if shared else []

    async def update_nic(self, guest_id: int, key: str, warn: Callable[[str], None]) -> None:
        config = self._files.here(guest_id).config
        await self._vlans.prepare(config, warn, key)
        await self.host.update_nic(guest_id, config.main, key)

    async def check_host(self) -> None:
        if problem := (await self.host.abilities()).problem:
            raise Conflict(problem)

    async def soft_off(self, task: Task, guest_id: int, wait_s: float, force: bool) -> None:
        async with self.hooks.stopping(task, guest_id):
            await self._shut_down(task, guest_id, wait_s, force)

    async def _shut_down(self, task: Task, guest_id: int, wait_s: float, force: bool) -> None:
        run = (await self.host.running()).get(guest_id)
        if run is None:
            self._check_not_starting(guest_id)
        if run is Run.PAUSED:
            try:
                await self._resume(guest_id)
            except (NoQuorum, Conflict) as error:
                if not force:
                    raise
                task.log(f"Stopping the paused container, because it cannot be resumed: {error.message}")
                await self.power_off(guest_id)
                return
        if run is not None:
            await self.host.shut_down(guest_id)
        if await self.host.ended(guest_id, wait_s):
            return
        if not force:
            raise TaskFailed(
                Message("CT {guest_id} did not shut down within {wait_s} s.", guest_id=guest_id, wait_s=f"{wait_s:g}")
            )
        task.log(f"The container did not shut down within {wait_s:g} s. Stopping it.")
        await self.power_off(guest_id)

    def _check_not_starting(self, guest_id: int) -> None:
        if guest_id in self._starting:
            raise Conflict(Message("CT {guest_id} is still starting. Try again.", guest_id=guest_id))

    async def power_off(self, guest_id: int) -> None:
        self._check_not_starting(guest_id)
        if guest_id in await self.host.running():
            await self.host.stop(guest_id)
        if not await self.host.ended(guest_id, GONE_S):
            raise TaskFailed(
                Message(
                    "CT {guest_id} has processes that cannot be killed. Check that its storage responds.",
                    guest_id=guest_id,
                )
            )

    async def _of_running(self, type_: str, guest_id: int, user: str, work: Work, skip_lock: bool = False) -> str:
        config = self._files.here(guest_id).config
        if not skip_lock:
            snapshots.check_unlocked(config)
        if guest_id not in await self.host.running():
            raise Conflict(Message("CT {guest_id} not running", guest_id=guest_id))
        return self._operations.tasks.start(type_, str(guest_id), user, work)
