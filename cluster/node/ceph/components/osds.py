"""Creates and destroys OSDs, and marks them in and out. A disk is wiped only after its OSD is gone from Ceph."""

from __future__ import annotations

import contextlib
from typing import Any

from msgspec.structs import replace

from cluster.ceph import changes, config, crush, networks, placement, safety
from cluster.ceph.disks import OsdSpec
from cluster.ceph.forecast import Forecast
from cluster.ceph.maps import Daemon, Maps
from cluster.ceph.placement import Entry
from cluster.errors import Conflict, NotFound, QuireError
from cluster.message import Message
from cluster.node.ceph.client import CephRefusal
from cluster.node.ceph.components.configuration import Configuration
from cluster.node.ceph.components.context import Context, try_rollback
from cluster.node.ceph.components.services import mark_down
from cluster.node.ceph.forecasts import with_placement
from cluster.node.ceph.host.interface import Log

# An OSD measures its disk at its first start. The next OSD with that ID would inherit the result.
MEASURED_SETTINGS = ("osd_mclock_max_capacity_iops_hdd", "osd_mclock_max_capacity_iops_ssd")


class Osds:
    """To replace a disk: stop its OSD, `destroy` it with `keep_id`, and `create` one with `reused_id`."""

    def __init__(self, context: Context, configuration: Configuration) -> None:
        self._ceph, self._configuration = context, configuration

    async def check_create(self, spec: OsdSpec) -> None:
        ceph = self._ceph
        await self._configuration.check_host()
        if not config.is_established(ceph.store.tree):
            raise Conflict(Message("Ceph has no monitor yet. Create one first."))
        network = config.setting(ceph.store.tree, "cluster_network")
        networks.check_attached(ceph.node, network, await ceph.host.addresses())
        maps = await ceph.client.maps()
        if "noup" in maps.flags:
            raise Conflict(Message("No OSD can start while the flag noup is set. Clear it first."))
        if spec.reused_id is not None and (old := maps.osd(spec.reused_id)) and not old.is_destroyed:
            raise Conflict(Message("{daemon} already exists on {node}.", daemon=f"osd.{old.id}", node=old.host))
        await ceph.host.check_osd(spec)

    async def create(self, spec: OsdSpec, log: Log) -> int:
        """Repeatable with the same UUID. Returns the ID when the OSD is up; a failed attempt is rolled back."""
        ceph = self._ceph
        async with ceph.changing("osd"):
            for entry in placement.entries_of(ceph.store.tree, ceph.node):
                is_related = entry.uuid == spec.uuid or entry.daemon == Daemon("osd", str(spec.reused_id))
                if is_related and entry.state != "ready":
                    await self.recover(entry, log)
            if done := ceph.records.find(ceph.node, spec.uuid):
                await ceph.host.start(done.daemon)
                await ceph.wait.up(done.daemon)
                return int(done.id)
            return await self._build(spec, log)

    async def check_destroy(self, osd_id: int) -> list[str]:
        """For an OSD that nothing replaces. It must be down, and all data available without it. Returns warnings."""
        daemon = Daemon("osd", str(osd_id))
        maps = await self._ceph.check_destroy(daemon, self._ceph.node, "")
        safety.refuse(safety.last_copy_obstacle(maps, osd_id))
        return Forecast(maps, changes.deleted(maps, [daemon])).warnings()

    async def destroy(
        self,
        osd_id: int,
        log: Log,
        *,
        cleanup: bool = False,
        keep_id: bool = False,
        uuid: str = "",
        owner: str = "",
        node: str = "",
    ) -> None:
        """`cleanup` wipes the disk. `keep_id` keeps the ID and the CRUSH position for a replacement.

        Repeatable. With `uuid`, a later OSD that has the same ID is left alone."""
        ceph, daemon, node = self._ceph, Daemon("osd", str(osd_id)), node or self._ceph.node
        async with ceph.lock.held(owner, Message("Delete {daemon}", daemon=daemon)) as owner, ceph.changing("osd"):
            config.check_deployed(ceph.store.tree)
            osd = (await ceph.client.maps()).osd(osd_id)
            if osd and osd.host == node and (osd.is_destroyed or uuid in ("", osd.uuid)):
                if not osd.is_destroyed:
                    await ceph.check_destroy(daemon, node, owner)
                    await ceph.approval.approve_destroy(daemon, owner)
                    await ceph.records.put(node, Entry("osd", daemon.id, "destroying", uuid=osd.uuid, wipe=cleanup))
                await self._unregister(osd_id, log, keep_id=keep_id)
            for entry in placement.entries_of(ceph.store.tree, node):
                if entry.daemon == daemon and not await self._registered(entry.uuid):
                    await ceph.discard(node, replace(entry, wipe=cleanup), log)
            await self._remove_empty_bucket(node)

    async def mark_in(self, osd_id: int) -> None:
        maps = await self._maps_with(osd_id)
        if (
            not safety.is_up(maps, Daemon("osd", str(osd_id)))
            and Forecast(maps, changes.marked_in(maps, [osd_id])).obstacle
        ):
            raise Conflict(Message("Some data would be only on OSDs that are down. Start osd.{id} first.", id=osd_id))
        await self._ceph.client.command("osd in", ids=[str(osd_id)])
        self._ceph.changed.emit()

    async def forecast_out(self, *osd_ids: int) -> Forecast:
        maps = await self._maps_with(*osd_ids)
        leaving = [each for each in maps.osds if each.id in osd_ids and each.is_up and each.is_in]
        affected = [each for each in maps.data_pools if crush.candidates(each.rule, leaving)]
        return await with_placement(self._ceph.client, maps, changes.marked_out(maps, osd_ids), affected)

    async def mark_out(self, *osd_ids: int) -> None:
        """For the OSDs of any node. Needs no lock, because an OSD keeps its data until that has moved."""
        forecast = await self.forecast_out(*osd_ids)
        safety.refuse(forecast.obstacle)
        client, ids = self._ceph.client, [str(each) for each in osd_ids]
        await client.command("osd out", ids=ids)
        self._ceph.changed.emit()
        # Someone else may have marked another OSD out at the same time.
        maps = await client.maps()
        leaving = [each.id for each in forecast.before.osds if each.id in osd_ids and each.is_in]
        if _members(maps) != _members(forecast.after) and (
            reason := Forecast(changes.marked_in(maps, leaving), maps).obstacle
        ):
            await client.command("osd in", ids=[str(each) for each in leaving])
            raise Conflict(reason)

    async def recover(self, entry: Entry, log: Log) -> None:
        ceph = self._ceph
        if entry.state == "creating":
            await self._keep_or_roll_back(entry, log)
        elif config.is_established(ceph.store.tree) and (found := await self._registered(entry.uuid)):
            # The approval to destroy it is outdated by now.
            await ceph.records.put(ceph.node, Entry("osd", str(found["osd"]), uuid=entry.uuid))
        else:
            await ceph.discard(ceph.node, entry, log)

    async def _build(self, spec: OsdSpec, log: Log) -> int:
        ceph = self._ceph
        await ceph.wait.retrying(lambda: self.check_create(spec))
        await self._configuration.sync()
        await self._deactivate_former()
        up_from = next((each["up_from"] for each in await self._dump() if each["osd"] == spec.reused_id), 0)
        reused = "" if spec.reused_id is None else str(spec.reused_id)
        entry = Entry("osd", reused, "creating", uuid=spec.uuid, up_from=up_from, wipe=True)
        await ceph.records.put(ceph.node, entry)
        try:
            log(f"Creating an OSD on {spec.disk.path}")
            osd_id = await ceph.host.create_osd(spec, log)
            await ceph.wait.up(Daemon("osd", str(osd_id)))
        except QuireError:
            await try_rollback(self._keep_or_roll_back(entry, log), log)
            raise
        await self._finish(entry, osd_id)
        log(f"osd.{osd_id} is up")
        return osd_id

    async def _deactivate_former(self) -> None:
        """The new OSD may get the ID of one that was purged with Ceph's tools, and with it that one's directory."""
        ceph = self._ceph
        osds, maps = await ceph.host.osds(), await ceph.wait.retrying(ceph.client.maps)
        registered = {each.uuid for each in maps.osds if not each.is_destroyed}
        for each in osds:
            if each.fsid == maps.fsid and each.uuid not in registered:
                await ceph.host.deactivate_osd(each.uuid)

    async def _finish(self, entry: Entry, osd_id: int) -> None:
        ceph = self._ceph
        if entry.id:  # a replacement inherits the state and the weight of a disk that may have had another size
            metadata = await ceph.wait.command("osd metadata", id=osd_id)
            if size := int(metadata.get("bluestore_bdev_size", 0)):
                await ceph.wait.command("osd crush reweight", name=f"osd.{osd_id}", weight=round(size / 2**40, 4))
            await ceph.wait.command("osd in", ids=[entry.id])
        await ceph.records.put(ceph.node, Entry("osd", str(osd_id), uuid=entry.uuid))

    async def _keep_or_roll_back(self, entry: Entry, log: Log) -> None:
        ceph = self._ceph
        found = await self._registered(entry.uuid)
        if found and not _has_been_up(found, entry):
            await self._interrupt_boot(Daemon("osd", str(found["osd"])))
            found = await self._registered(entry.uuid)
        if found and _has_been_up(found, entry):
            log(f"osd.{found['osd']} is kept, because it has been up and may hold data")
            await self._finish(entry, found["osd"])
            await ceph.host.start(Daemon("osd", str(found["osd"])))
            return
        log("Rolling back the incomplete OSD")
        if found:  # first, because Ceph refuses if the OSD has just come up, and afterwards it cannot start
            await self._unregister(found["osd"], log, keep_id=bool(entry.id))
        await ceph.host.remove_osd(entry.uuid, log, wipe=True)
        if found := await self._registered(entry.uuid):  # by a ceph-volume that had outlived the daemon
            await self._unregister(found["osd"], log, keep_id=bool(entry.id))
        await ceph.records.drop(ceph.node, entry)

    async def _interrupt_boot(self, osd: Daemon) -> None:
        """An OSD that is connected to a monitor would add itself to the map again, even after it was purged."""
        ceph = self._ceph
        if osd in await ceph.host.daemons():
            await ceph.host.stop(osd)
            await ceph.approval.pause()  # the monitors may not have committed its last message yet
            await mark_down(ceph.client, osd)

    async def _unregister(self, osd_id: int, log: Log, *, keep_id: bool) -> None:
        """Both commands also delete the OSD's keys, including those for its encryption."""
        log(f"Removing osd.{osd_id} from Ceph")
        for name in MEASURED_SETTINGS:
            with contextlib.suppress(CephRefusal):
                await self._ceph.client.command("config rm", who=f"osd.{osd_id}", name=name)
        await self._ceph.client.command("osd destroy" if keep_id else "osd purge", id=osd_id, yes_i_really_mean_it=True)

    async def _remove_empty_bucket(self, node: str) -> None:
        if not any(each.host == node for each in (await self._ceph.client.maps()).osds):
            with contextlib.suppress(CephRefusal):  # a rule refers to it, or it has a new OSD
                await self._ceph.client.command("osd crush remove", name=node)

    async def _maps_with(self, *osd_ids: int) -> Maps:
        config.check_deployed(self._ceph.store.tree)
        maps = await self._ceph.client.maps()
        for each in osd_ids:
            if maps.osd(each) is None:
                raise NotFound(Message("osd.{id} does not exist.", id=each))
        return maps

    async def _registered(self, uuid: str) -> dict[str, Any] | None:
        osds = await self._dump()
        return next((each for each in osds if each["uuid"] == uuid and "destroyed" not in each["state"]), None)

    async def _dump(self) -> list[dict[str, Any]]:
        return list((await self._ceph.wait.command("osd dump"))["osds"])


def _has_been_up(osd: dict[str, Any], entry: Entry) -> bool:
    return bool(osd["up"] or osd["up_from"] > entry.up_from)


def _members(maps: Maps) -> set[int]:
    return {each.id for each in maps.osds if each.is_in}
