"""Create, clone and delete containers, and convert them to templates."""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from dataclasses import dataclass, replace
from functools import partial

from cluster.errors import Conflict, InvalidInput, NotFound, TaskFailed
from cluster.guests import container, schema, snapshots, ssh_keys, unfinished
from cluster.guests.config import GuestConfig, Values
from cluster.guests.drives import Wish
from cluster.guests.keys import Kind
from cluster.guests.restrictions import Origin
from cluster.guests.volume_ids import storage_of
from cluster.hypervisor.containers.base import Seed
from cluster.message import Message
from cluster.node.containers.power import ContainerPower
from cluster.node.containers.volumes import ContainerVolumes, images_of, linkable, with_volumes
from cluster.node.guests.admission import Proposal, storages_of
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.lifecycle import activation
from cluster.node.guests.lifecycle.deleted import DeletedGuests
from cluster.node.guests.lifecycle.provisioning import Claim, OtherNode, Provisioning
from cluster.node.guests.operations import Operations
from cluster.node.guests.runtime.capacity import Room
from cluster.node.guests.tasks import Account, Task
from cluster.node.guests.volumes.disks import Disks

DEFAULTS = {"unprivileged": "1", "memory": str(container.MEMORY_MIB), "swap": str(container.SWAP_MIB)}


@dataclass(frozen=True, slots=True)
class ContainerProvisioning:
    """`bring` copies a missing template from another node."""

    files: GuestFiles
    operations: Operations
    power: ContainerPower
    volumes: ContainerVolumes
    disks: Disks
    guests: Provisioning
    deleted: DeletedGuests
    room: Room
    bring: Callable[[Task, str], Awaitable[None]]

    async def create(
        self,
        given: Mapping[str, str],
        seed: Seed,
        user: str,
        wanted_id: int | None = None,
        start: bool = False,
        limit_kib_s: int | None = None,
        fetch: Callable[[Task, str], Awaitable[None]] | None = None,  # downloads a template that no node has
        pool: str = "",
        add_ha_resource: activation.AddHaResource | None = None,
    ) -> tuple[str, int]:
        """Returns the UPID and the guest ID. The seed's template is a volume or a path."""
        values = container.checked(
            DEFAULTS | dict(given), os.urandom, {}, self.files.mac_prefix(), tag_style=self.files.tag_style()
        )
        wishes = [container.wish_of(key, values[key]) for key in container.mounted(values)]
        config = GuestConfig(Kind.CONTAINER, values)
        proposal = Proposal(
            user,
            wanted_id,
            None,
            config,
            requested=given.keys() - {"rootfs", "unprivileged"},  # every container has these
            storages=storages_of(wishes),
            sources=[seed.template],
            downloads=[storage_of(seed.template)] if fetch else [],
            pool=pool,
            start=start,
        )
        self.operations.admission.admit(proposal)
        if not any((each.key, each.wish) == ("rootfs", Wish.NEW) for each in wishes):
            raise InvalidInput("A new container needs a new root volume.", fields={"rootfs": "must be like local:8"})
        try:
            ssh_keys.check(keys := ssh_keys.encoded(seed.ssh_keys))
        except ValueError as error:
            raise InvalidInput("Parameter verification failed.", fields={"ssh-public-keys": str(error)}) from None
        seed = replace(seed, ssh_keys="\n".join(ssh_keys.keys_of(keys)))
        self.room.check_disks(wishes)
        await self.power.check_host()
        claim = await self.guests.reserve(proposal, "create")
        guest_id = claim.guest_id

        async def work(task: Task) -> None:
            for warning in schema.warnings(Kind.CONTAINER, values):
                task.warn(warning)
            async with self._making(task, claim, config):
                template = await self._template_path(task, seed.template, fetch)
                new = await self.guests.plan_disks(task, guest_id, wishes)
                for wish in wishes:
                    config.main[wish.key] = await self.volumes.make(guest_id, config, wish, new.get(wish.key, ""))
                task.step("unpacking", 0.2)
                paths = await self.disks.paths(new)
                limit = self.disks.limit(task, "restore", (seed.template, *new.values()), limit_kib_s)
                located = replace(seed, template=template, limit_kib_s=limit)
                _take(config, await self.power.host.unpack(config, paths, located))
                config.main.setdefault("hostname", f"CT{guest_id}")
            power_on = partial(self.power.power_on, task, guest_id) if start else None
            if add_ha_resource:
                await activation.activate(task, f"ct:{guest_id}", power_on, add_ha_resource)
            elif power_on:
                await power_on()

        return self.operations.start("vzcreate", guest_id, user, work), guest_id

    async def _template_path(
        self, task: Task, template: str, fetch: Callable[[Task, str], Awaitable[None]] | None
    ) -> str:
        if template.startswith("/"):
            if not await asyncio.to_thread(os.path.isfile, template):
                raise NotFound(f"The template {template} is not a file on {self.files.node}.")
            return template
        try:
            await self.bring(task, template)
        except NotFound:
            if fetch is None:
                raise
            await fetch(task, template)
        return (await self.disks.source(template)).path

    async def clone(
        self,
        source_id: int,
        user: str,
        wanted_id: int | None,
        given: Mapping[str, str],
        storage: str = "",
        snapshot: str = "",
        target: OtherNode | None = None,
        limit_kib_s: int | None = None,
        pool: str = "",
        full: bool | None = None,
    ) -> tuple[str, int]:
        """`given` overrides settings of the source."""

        def admitted(new_id: int | None) -> tuple[Proposal, Values]:
            source = self.files.here(source_id).config
            values = container.cloned(
                snapshots.settings_of(source, snapshot) if snapshot else source.main,
                os.urandom,
                self.files.mac_prefix(),
            )
            values |= container.checked(given, os.urandom, {})
            volumes = images_of(values)
            settings = {key: value for key, value in values.items() if key not in volumes}
            proposal = Proposal(
                user,
                new_id,
                None,
                GuestConfig(Kind.CONTAINER, settings, raw={"": source.raw.get(snapshot, [])}),
                Origin.CLONE,
                storages={storage or storage_of(each) for each in volumes.values()},
                sources=volumes.values(),
                source_id=source_id,
                pool=pool,
            )
            self.operations.admission.admit(proposal)
            if keys := container.reaches_host(values):
                raise Conflict(
                    Message(
                        "{keys} is a bind mount or host device and cannot be cloned. Remove it first.", keys=keys[0]
                    )
                )
            if target is not None:
                target.check_shares(set(proposal.storages))
            return proposal, values

        claim = await self.guests.reserve(admitted(wanted_id)[0], "create")
        guest_id, config = claim.guest_id, GuestConfig(Kind.CONTAINER)

        async def work(task: Task) -> None:
            async with self._making(task, claim, config, target.name if target else ""):
                async with self.volumes.locked(
                    task, source_id, "", "disk", record={unfinished.FOR_GUEST: str(guest_id)}
                ):
                    proposal, values = admitted(guest_id)  # the source may have changed while the task was queued
                    linked = [] if snapshot else self._linked(source_id, storage, full)
                    new = await self.volumes.planned(guest_id, proposal.sources, storage, linked)
                    record = {unfinished.USES: ",".join(linked)}
                    await self.operations.lock(
                        task, guest_id, "create", new.values(), record=record, despite=["create"]
                    )
                    for volume, clone in new.items():
                        task.log(f"Creating {clone} as a {'linked' if volume in linked else 'full'} clone of {volume}.")
                        if volume in linked:
                            await self.volumes.link(volume, clone)
                    copies = {volume: copy for volume, copy in new.items() if volume not in linked}
                    limit = self.disks.limit(task, "clone", (*copies, *copies.values()), limit_kib_s)
                    if snapshot:
                        await self.volumes.copy(task, copies, limit, snapshot)
                    else:
                        await self.volumes.copy_moment(task, source_id, copies, limit)
                config.main, config.raw = with_volumes(values, new), proposal.new.raw
                root = await self.disks.paths({"rootfs": images_of(config.main)["rootfs"]})
                await self.power.host.renew_identity(config, root)
                if target is not None:
                    await target.check_access(new.values())

        return self.operations.start(
            "vzclone", guest_id, user, work, also=[source_id], subject=str(source_id)
        ), guest_id

    def _linked(self, source_id: int, storage: str, full: bool | None) -> list[str]:
        """Without `full`, a clone never depends on its template: earlier releases made a copy."""
        return [
            volume
            for volume in ([] if full else linkable(source_id, self.files.settings(source_id)))
            if storage in ("", storage_of(volume))
            and (full is False or not self.disks.storage(storage_of(volume)).can.names_base)
        ]

    async def make_template(self, guest_id: int, user: str) -> None:
        def edit(config: GuestConfig) -> None:
            snapshots.check_unlocked(config)
            if config.snapshots:
                raise Conflict(Message("unable to create template, because CT contains snapshots"))
            config.main["template"] = "1"

        async with self.operations.mutex(guest_id):
            if await self.power.is_up(guest_id):
                raise Conflict(Message("you can't convert a CT to template if the CT is running"))
            volumes = images_of(self.files.settings(guest_id))
            for volume in volumes.values():  # a missing one would leave the container locked
                await self.disks.size(volume)
            await self.files.change(guest_id, edit, user)
            await self.volumes.bases.convert_new(Account("", user), guest_id, volumes)

    async def destroy(
        self,
        guest_id: int,
        user: str,
        *,
        for_good: bool = False,
        force: bool = False,
        purge: bool = False,
        unreferenced: bool = False,
    ) -> str:
        """`force` stops a running container. `purge` also removes it from backup jobs."""

        async def check() -> None:
            self.deleted.check_deletable(self.files.here(guest_id), for_good=for_good)
            if not force and await self.power.is_up(guest_id):
                raise Conflict(Message("unable to destroy CT {guest_id} - container is running", guest_id=guest_id))

        async def stopped() -> None:
            await check()
            await self.power.power_off(guest_id)

        async def work(task: Task) -> None:
            await self.deleted.discard(
                task, guest_id, stopped, for_good=for_good, purge=purge, unreferenced=unreferenced
            )

        await check()
        return self.operations.start("vzdestroy", guest_id, user, work)

    @contextlib.asynccontextmanager
    async def _making(self, task: Task, claim: Claim, config: GuestConfig, node: str = "") -> AsyncIterator[None]:
        """On success, stores `config` as it is by then. On failure, deletes the guest."""

        def finish(file: GuestConfig) -> None:
            unfinished.end(file)
            file.main, file.raw = dict(config.main), config.raw

        async with self.guests.building(task, claim):
            yield
        await self.files.hand_over(claim.guest_id, node or self.files.node, finish, task.user)


def _take(config: GuestConfig, found: Values) -> None:
    """Apply the template's own settings as defaults. They are untrusted input."""
    raw = {key: found.pop(key) for key in sorted(found) if key.startswith("lxc.")}
    if not all(value.isprintable() for value in raw.values()):
        raise TaskFailed("The image's working directory contains an unprintable character.")
    try:
        found = container.checked(found, os.urandom, {})
    except InvalidInput as error:
        key, reason = next(iter(error.fields.items()))
        raise TaskFailed(f"The image's {key} {reason}.") from None
    if "env" in found and "env" in config.main:
        config.main["env"] = f"{found['env']}\0{config.main['env']}"
    config.main, config.raw = found | config.main, {"": list(raw.items())}
