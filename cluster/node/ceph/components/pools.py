"""Creates, changes and deletes pools."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass
from typing import Any

from msgspec.structs import asdict, replace

from cluster.ceph import changes, crush, pools
from cluster.ceph.forecast import Forecast
from cluster.ceph.maps import Maps, Pool, Rule
from cluster.ceph.pools import ErasureCoding, PoolSettings, PoolSpec
from cluster.errors import Conflict, InvalidInput, NotFound, Unavailable, wrong_field
from cluster.message import Message
from cluster.node.ceph.client import CephClient, CephRefusal
from cluster.node.ceph.components.storages import CephStorages, has_storage
from cluster.node.ceph.forecasts import with_placement
from cluster.node.ceph.host.interface import Log

METADATA_PGS = 32
WRITE_TRIES = 6  # each waits for the client's timeout, while the new placement groups are peering


@dataclass(frozen=True)
class Pools:
    client: CephClient
    storages: CephStorages

    async def check_new(self, spec: PoolSpec) -> None:
        """Raises InvalidInput, Conflict."""
        pools.check_name(spec.name)
        pools.check_settings(spec.settings)
        if (spec.add_storage or spec.erasure) and spec.settings.application not in (None, "rbd"):
            raise wrong_field("application", Message("must be rbd for a storage or for erasure coding"))
        await self.check_absent(spec.pool, spec.data_pool)
        if spec.add_storage:
            self.storages.check_new(spec.name)
        await self._check_rule(spec.settings)
        if spec.erasure and spec.erasure.profile:
            found = await self.client.command("osd erasure-code-profile get", name=spec.erasure.profile)
            if any(found.get(key) != value for key, value in _profile(spec.erasure).items()):
                raise wrong_field("erasure-coding", Message("differs from the settings of its profile"))

    async def check_absent(self, *names: str) -> None:
        for each in (await self.client.command("osd dump"))["pools"]:
            if each["pool_name"] in names:
                raise Conflict(Message("Pool {pool} already exists.", pool=each["pool_name"]))

    async def create(self, spec: PoolSpec, user: str, log: Log, warn: Log | None = None) -> None:
        """Repeatable: it completes an existing pool of that name, so call `check_new` before the first attempt."""
        settings = replace(spec.settings, application=spec.settings.application or "rbd")
        if spec.erasure:
            await self._ensure_erasure_coded(spec, spec.erasure, settings, log)
            pgs = min(settings.pg_num or METADATA_PGS, METADATA_PGS)
            settings = replace(settings, pg_num=pgs, pg_num_min=None, target_size_bytes=None, target_size_ratio=None)
        await self.ensure(spec.pool, settings, log)
        maps = await self.report_risks(warn or log, spec.pool, spec.data_pool)
        pool = find(maps, spec.pool)
        if settings.application == "rbd" and crush.placed(pool, maps.osds) >= pool.min_size:
            await self._initialize(spec.pool)
        if spec.add_storage:
            location = {"pool": spec.pool} | ({"data-pool": spec.data_pool} if spec.erasure else {})
            await self.storages.add("rbd", spec.name, {**location, "content": "images,rootdir"}, user)
            log(f"added storage {spec.name}")

    async def ensure(self, name: str, settings: PoolSettings, log: Log, profile: str = "") -> None:
        """One pool without a storage. Most settings go into the first command, because each command takes a second."""
        arguments = {
            "pool_type": "erasure" if profile else "replicated",
            "erasure_code_profile": profile,
            "pg_num": settings.pg_num,
            "pgp_num": settings.pg_num,
            "pg_num_min": settings.pg_num_min,
            "size": settings.size,
            "rule": settings.crush_rule,
            "autoscale_mode": settings.pg_autoscale_mode,
        }
        await self.client.command("osd pool create", pool=name, **{k: v for k, v in arguments.items() if v})
        log(f"created pool {name}")
        await self._apply(name, replace(settings, pg_num=None), log)

    async def settings(self, name: str) -> dict[str, Any]:
        """Its entry in the OSD map, with the options at the top, the rule's name, and the requested `pg_num`."""
        found = (each for each in (await self.client.command("osd dump"))["pools"] if each["pool_name"] == name)
        if (entry := next(found, None)) is None:
            raise _missing(name)
        rule, pgs = (await self.rules()).get(entry["crush_rule"], ""), entry.get("pg_num_target", entry["pg_num"])
        return {**entry.get("options", {}), **entry, "crush_rule": rule, "pg_num": pgs}

    async def rules(self) -> dict[int, str]:
        return {each["rule_id"]: each["rule_name"] for each in await self.client.command("osd crush rule dump")}

    async def check_change(self, name: str, settings: PoolSettings) -> None:
        now = await self.settings(name)
        if now.get("erasure_code_profile") and settings.size not in (None, now["size"]):
            raise wrong_field("size", Message("cannot be changed for an erasure-coded pool"))
        if (used := now["application_metadata"]) and settings.application not in (None, *used):
            raise wrong_field("application", Message("cannot be changed"))
        lowest = now.get("pg_num_min") if settings.pg_num_min is None and settings.pg_num else settings.pg_num_min
        size, pgs = settings.size or now["size"], settings.pg_num or now["pg_num"]
        pools.check_settings(replace(settings, size=size, pg_num=pgs, pg_num_min=lowest))
        await self._check_rule(settings)
        await self._check_placement(name, settings)

    async def forecast(self, name: str, settings: PoolSettings, *, is_new: bool = False) -> Forecast:
        """For a change of the size, the minimum or the rule. Raises NotFound and InvalidInput."""
        await self._check_rule(settings)
        maps = await self.client.maps()
        if is_new:
            number = max((each.id for each in maps.pools), default=0) + 1
            old = Pool(id=number, name=name, pg_num=METADATA_PGS, rule=next(iter(maps.rules), Rule()))
            maps = changes.without_pool(maps, name)
        else:
            old = find(maps, name)
        new = pools.changed(old, settings, maps)
        if not is_new and new == old:
            return Forecast(maps)
        pools.check_settings(PoolSettings(size=new.size, min_size=new.min_size))
        if new.rule != old.rule and new.rule.is_erasure != old.is_erasure:
            raise wrong_field("crush_rule", Message("is for another type of pool"))
        moved = [new] if is_new or (new.rule, new.size) != (old.rule, old.size) else []
        found = await with_placement(self.client, maps, changes.with_pool(maps, new), moved)
        if not found.obstacle or not await self._is_empty(old, maps):
            return found
        # Without data, new copies are complete at once. An unused pool may also wait for its OSDs.
        is_used = self.storages.on_pool(name) or old.applications not in ((), ("rbd",))
        complete = replace(old, size=max(old.size, new.size), groups=frozenset())
        before = changes.with_pool(maps, complete) if is_used else changes.without_pool(maps, name)
        return Forecast(before, found.after)

    async def change(self, name: str, settings: PoolSettings, log: Log, warn: Log) -> None:
        forecast = await self._check_placement(name, settings)
        await self._apply(name, settings, log)
        for line in filter(None, (pools.risk(find(forecast.after, name)), *forecast.warnings())):
            warn(line)

    async def report_risks(self, warn: Log, *names: str) -> Maps:
        """Of new pools."""
        maps = await self.client.maps()
        for pool in (each for each in maps.pools if each.name in names):
            for line in filter(None, (pools.risk(pool), Forecast(maps).unplaced(pool))):
                warn(line)
        return maps

    async def check_destroy(self, name: str, user: str, *, force: bool = False, remove_storages: bool = False) -> None:
        """Names the guests that `user` may see. `force` gives up only objects that belong to no disk image."""
        maps, storages = await self.client.maps(), self.storages.on_pool(name)
        pool = find(maps, name)
        for each in maps.file_systems:
            if name in (each.metadata_pool, *each.data_pools):
                text = Message(
                    "Pool {pool} belongs to the file system {name}. Delete that first.", pool=name, name=each.name
                )
                raise Conflict(text)
        self.storages.check_no_guests(name, storages, user)
        await self.storages.check_removed("rbd", name, user)
        if force:
            await self.check_no_images(pool, maps, user)
        else:
            await self.check_empty(pool, maps, user)
            if storages and not remove_storages:
                raise has_storage(name, storages)

    async def check_no_images(self, pool: Pool, maps: Maps, user: str) -> None:
        """Any image counts, because its guest may be unknown here. Raises Conflict or Unavailable."""
        if _may_have_data(pool, maps) and (images := await self._images_using(pool, maps)):
            self.storages.check_no_guests(pool.name, (), user, images)
            raise Conflict(
                Message(
                    "Pool {pool} still has disk images ({count}). Delete them and empty the trash first.",
                    pool=pool.name,
                    count=len(images),
                )
            )

    async def check_empty(self, pool: Pool, maps: Maps, user: str) -> None:
        """Raises Conflict, or Unavailable if its content is unknown."""
        if not _may_have_data(pool, maps):
            return
        await self.check_no_images(pool, maps, user)
        is_listed = pool.applications == ("rbd",) and not pool.is_erasure
        if not maps.has_manager or ("unknown" in maps.pg_states and not is_listed):
            raise Unavailable(
                Message("The usage of pool {pool} is unknown. Check Ceph's managers and OSDs.", pool=pool.name)
            )
        if pools.has_data(pool) or await self.client.has_objects(pool.name):
            raise Conflict(Message("Pool {pool} still contains data. Delete the data first.", pool=pool.name))

    async def destroy(
        self,
        name: str,
        user: str,
        log: Log,
        *,
        force: bool = False,
        remove_storages: bool = False,
        remove_profile: bool = True,
    ) -> None:
        await self.check_destroy(name, "", force=force, remove_storages=remove_storages)  # others read the task's log
        await self.delete(name, log, remove_profile=remove_profile)
        if remove_storages:
            await self.storages.remove(self.storages.on_pool(name), user, log)

    async def delete(self, name: str, log: Log, *, remove_profile: bool = True) -> None:
        """Without any check. Raises NotFound."""
        was = await self.settings(name)
        await self.client.command("osd pool delete", pool=name, pool2=name, yes_i_really_really_mean_it=True)
        log(f"deleted pool {name}")
        if profile := was.get("erasure_code_profile"):
            try:
                if was["crush_rule"] == name:
                    await self.client.command("osd crush rule rm", name=name)
                if remove_profile and profile != "default":
                    await self.client.command("osd erasure-code-profile rm", name=profile)
            except CephRefusal as refusal:  # another pool uses it
                log(f"kept erasure code profile {profile}: {refusal.message}")

    async def _images_using(self, pool: Pool, maps: Maps) -> list[str]:
        """Including those of other pools that have only their data in it."""
        _check_readable(pool, maps)
        holders = {pool.name, *(each.properties.get("pool", "rbd") for each in self.storages.on_pool(pool.name))}
        images: list[str] = []
        for each in (each for each in maps.pools if not each.is_erasure and _may_have_data(each, maps)):
            if each.name in holders or "rbd" in each.applications:
                _check_readable(each, maps)
                images += await self.client.images(each.name, data_pool=None if each.name in holders else pool.id)
        return images

    async def _ensure_erasure_coded(
        self, spec: PoolSpec, erasure: ErasureCoding, settings: PoolSettings, log: Log
    ) -> None:
        profile = erasure.profile or f"pve_ec_{spec.name}"
        if not erasure.profile:
            with contextlib.suppress(CephRefusal):  # Ceph removes it only if it is a leftover that no pool uses
                await self.client.command("osd erasure-code-profile rm", name=profile)
            entries = [f"{key}={value}" for key, value in _profile(erasure).items()]
            await self.client.command("osd erasure-code-profile set", name=profile, profile=entries)
        await self.ensure(spec.data_pool, replace(settings, size=None, min_size=None, crush_rule=None), log, profile)
        await self.client.command("osd pool set", pool=spec.data_pool, var="allow_ec_overwrites", val="true")

    async def _apply(self, name: str, settings: PoolSettings, log: Log) -> None:
        now, wanted = await self.settings(name), asdict(settings)
        if (application := wanted.pop("application")) and application not in now["application_metadata"]:
            await self.client.command("osd pool application enable", pool=name, app=application)
        values = {key: value for key, value in wanted.items() if value is not None and value != now.get(key, 0)}
        order = list(wanted)
        if "size" in values:  # Ceph resets min_size along with it
            values["min_size"] = settings.min_size or min(now["min_size"], values["size"])
        if values.get("size") == 1:
            await self.client.command("config set", who="mon", name="mon_allow_pool_size_one", value="true")
        if values.get("pg_num", now["pg_num"]) < now["pg_num"]:
            order.sort(key="pg_num".__eq__)  # after its minimum
        for key in filter(values.__contains__, order):
            confirmed = {"yes_i_really_mean_it": True} if key == "size" else {}
            await self.client.command("osd pool set", pool=name, var=key, val=str(values[key]), **confirmed)
            log(f"pool {name}: {key} = {values[key]}")

    async def _initialize(self, name: str) -> None:
        for _ in range(WRITE_TRIES - 1):
            with contextlib.suppress(Unavailable):
                return await self.client.init_rbd_pool(name)
        return await self.client.init_rbd_pool(name)

    async def _check_placement(self, name: str, settings: PoolSettings) -> Forecast:
        """A refusal is reported at the setting that is its most likely cause."""
        forecast = await self.forecast(name, settings)
        if reason := forecast.obstacle:
            old, new = find(await self.client.maps(), name), find(forecast.after, name)
            field = "crush_rule" if new.rule != old.rule else "size" if new.min_size <= old.min_size else "min_size"
            raise InvalidInput(reason, fields={field: reason})
        return forecast

    async def _is_empty(self, pool: Pool, maps: Maps) -> bool:
        """False if the pool cannot be listed."""
        if not _may_have_data(pool, maps):
            return True
        if pools.has_data(pool) or "pause" in maps.flags or pool.name in Forecast(maps).blocked:
            return False
        with contextlib.suppress(Unavailable):
            return not await self.client.has_objects(pool.name)
        return False

    async def _check_rule(self, settings: PoolSettings) -> None:
        if settings.crush_rule and settings.crush_rule not in (await self.rules()).values():
            raise wrong_field("crush_rule", Message("is not a CRUSH rule of this cluster"))


def find(maps: Maps, name: str) -> Pool:
    if (pool := next((each for each in maps.pools if each.name == name), None)) is None:
        raise _missing(name)
    return pool


def _may_have_data(pool: Pool, maps: Maps) -> bool:
    return bool(maps.osds) and not pools.is_unplaceable_and_empty(pool, maps)


def _check_readable(pool: Pool, maps: Maps) -> None:
    """Saves the wait for a listing that is certain to time out."""
    if "pause" in maps.flags or not (maps.is_active or crush.placed(pool, maps.osds) >= pool.min_size):
        raise Unavailable(
            Message(
                "Pool {pool} cannot be read, and may contain disk images. "
                "Check Ceph's OSDs, its managers and the pause flag.",
                pool=pool.name,
            )
        )


def _missing(name: str) -> NotFound:
    return NotFound(Message("Pool {pool} does not exist.", pool=name))


def _profile(erasure: ErasureCoding) -> dict[str, str]:
    placement = {"crush-failure-domain": erasure.failure_domain, "crush-device-class": erasure.device_class}
    return {"k": str(erasure.k), "m": str(erasure.m)} | {key: value for key, value in placement.items() if value}
