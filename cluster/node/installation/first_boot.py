"""The first boot's task: network, clock, data disks, cluster and `local-lvm`. Every step can be repeated."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

import msgspec

from cluster import codec
from cluster.access import edits
from cluster.access.names import ROOT
from cluster.errors import QuireError, Unavailable
from cluster.first_boot import network, section
from cluster.first_boot.identity import GROUP
from cluster.first_boot.section import ClusterSection
from cluster.membership.workflow.journal import replace_durably
from cluster.message import Message
from cluster.model import HostNote
from cluster.node.access.directory import Directory, Draft
from cluster.node.host_disks.provisioning import NewStorage, with_storage
from cluster.node.host_network.applies import Run
from cluster.node.host_network.assembly import HostNetwork
from cluster.node.installation.enrolment import Enrolment, await_subtask
from cluster.node.installation.host import InstalledHost
from cluster.node.installation.recorder import HostRecorder
from cluster.node.installation.remaining import RemainingSteps
from cluster.node.options import Options
from cluster.node.polling import until
from cluster.node.store.local_store import LocalStore
from cluster.node.tasks.task_runner import TaskContext, TaskRunner
from cluster.secret import Secret
from cluster.storage import definition

CLOCK_S, WRITABLE_S = 60.0, 300.0
POOL = "data"
LOCAL_LVM = NewStorage("local-lvm", "lvmthin", {"vgname": GROUP, "thinpool": POOL}, {"content": "rootdir,images"})


class Outcome(msgspec.Struct, frozen=True):
    failure: str = ""
    warnings: int = 0


@dataclass(eq=False)
class FirstBoot:
    options: Options
    store: LocalStore
    is_writable: Callable[[], bool]
    directory: Directory
    tasks: TaskRunner
    network: HostNetwork
    host: InstalledHost
    enrolment: Enrolment
    recorder: HostRecorder
    remaining: RemainingSteps
    running: str = field(default="", init=False)  # the task's UPID

    def start(self, settings: Secret, user: str) -> str:
        if not self.running:
            self._path.unlink(missing_ok=True)
            self.running = self.tasks.start("firstboot", "", user, partial(self._run, settings))
        return self.running

    def outcome(self) -> Outcome | None:
        try:
            return codec.unpack_json(self._path.read_bytes(), Outcome)
        except (OSError, msgspec.DecodeError):
            return None

    def notes(self) -> tuple[HostNote, ...]:
        if (outcome := self.outcome()) is None:
            return ()
        title = Message("The setup of {name} is incomplete", name=self.options.name)
        steps = tuple(HostNote("first-boot-step", title, each) for each in self.remaining.instructions())
        if not outcome.failure:
            return steps
        title = Message("The first boot of {name} failed", name=self.options.name)
        text = Message("The first boot of {name} failed: {reason}", name=self.options.name, reason=outcome.failure)
        return (HostNote("first-boot", title, text), *steps)

    async def after_entering(self, task: TaskContext, has_joined: bool) -> None:
        """A later creation or join resolves a failure. A join also replaces this node's list of storages."""
        if self.outcome() is not None:
            with _warning_on_error(task, "The result of the first boot was not reset"):
                self._save(Outcome())
            await self.attach_disks(task)
            if has_joined:
                await self._add_storage(task)
            self._report_remaining(task)

    @property
    def _path(self) -> Path:
        return self.options.state_dir / "first-boot-result.json"

    def _save(self, outcome: Outcome) -> None:
        replace_durably(self._path, codec.pack_json(outcome))

    async def _run(self, text: Secret, task: TaskContext) -> None:
        try:
            failure = None
            try:
                is_simulated = self.options.engine != "corosync"
                await self._set_up(section.decode(text.reveal().encode(), allow_loopback=is_simulated), task)
            except QuireError as error:
                failure = error
            await self._add_storage(task)
            self._report_remaining(task)
            with _warning_on_error(task, "The host settings were not recorded"):
                await self.recorder.save()
            self._save(Outcome(failure.message if failure else "", task.warnings))
            if failure:
                raise failure
        finally:
            self.running = ""

    async def _set_up(self, settings: ClusterSection, task: TaskContext) -> None:
        if self.store.document() is not None:
            task.log("This node is already in a cluster.")
            return
        self.remaining.keep(settings)
        if settings.hosts:
            with _warning_on_error(task, "/etc/hosts was not restored"):
                await self.host.add_hosts(settings.hosts)
        if settings.root_email:
            await self.directory.change(partial(_set_root_email, settings.root_email), user=task.user)
        await self._set_time_servers(settings, task)  # first, so that a failed network change does not discard them
        if (change := network.change_to(await self.network.applies.layout(), settings.interfaces)).names:
            task.log(f"Configuring {', '.join(change.names)}.")
            await self.network.changes.apply_alone(run := Run(change), task.user, await self.network.users.usage(""))
            await await_subtask(self.tasks, run.upid, task)
            await self._set_time_servers(settings, task)  # their names may not have resolved until now
        self.remaining.drop_interfaces()
        if not (settings.create or settings.join):
            await self.attach_disks(task)
            return
        task.log("Waiting for the clock to be synchronized.")
        try:
            await until(self.host.is_clock_synchronized, CLOCK_S, "No time server responds. Using the hardware clock.")
        except Unavailable as error:
            task.log(error.message)  # a site may have none, and the join compares the clocks
        task.log("Joining the cluster." if settings.join else "Creating the cluster.")
        await self.enrolment.run(settings, task, partial(self.attach_disks, task))

    async def _set_time_servers(self, settings: ClusterSection, task: TaskContext) -> None:
        if settings.time_servers:
            with _warning_on_error(task, "The time servers were not set"):
                await self.host.set_time_servers(settings.time_servers)

    async def attach_disks(self, task: TaskContext) -> None:
        """Before the join, after which storages would use the empty mount points. LVM needs no step."""
        with _warning_on_error(task, "The data disks were not attached"):
            await self.remaining.attach_disks(task.warn)

    def _report_remaining(self, task: TaskContext) -> None:
        with _warning_on_error(task, "The remaining steps were not recorded"):
            if any(each.kind == "zfspool" for each in self.recorder.storages.enabled()):
                self.remaining.require_zfs()
        for instruction in self.remaining.instructions():
            task.warn(instruction)

    async def _add_storage(self, task: TaskContext) -> None:
        def add(draft: Draft) -> None:
            draft.put(definition.PATH, with_storage(draft.tree.read(definition.PATH) or b"", LOCAL_LVM, name))

        name = self.options.name
        with _warning_on_error(task, f"The storage {LOCAL_LVM.name} was not added"):
            if await self.host.has_thin_pool(GROUP, POOL):
                await until(self.is_writable, WRITABLE_S, "The cluster has no quorum.")
                await self.directory.change(add, user=task.user)
                task.log(f"The storage {LOCAL_LVM.name} is available on {name}.")


def _set_root_email(address: str, draft: Draft) -> None:
    edits.user(draft.users, ROOT).email = address


@contextlib.contextmanager
def _warning_on_error(task: TaskContext, consequence: str) -> Iterator[None]:
    try:
        yield
    except (QuireError, OSError) as error:
        task.warn(f"{consequence}: {error}")
