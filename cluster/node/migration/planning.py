"""Gathers what a migration's plan and estimate need, from this node and the others."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

import msgspec

from cluster import codec
from cluster.access.names import ROOT
from cluster.availability.files import Files
from cluster.availability.reservations import Purpose, Reservations
from cluster.deadline import time_limit
from cluster.errors import Conflict, NotFound, PeerError, QuireError
from cluster.formats.key_values import read_key_values
from cluster.formats.transport import read_transports
from cluster.guests.container import mounted
from cluster.guests.cpu import custom_models
from cluster.guests.forecast import Forecast, forecast, restart_forecast, wanted_pause_s
from cluster.guests.keys import Kind
from cluster.guests.migration import LOCAL, Constraints, Host, Migrant, Plan, Replica
from cluster.guests.migration_checks import declared_shared
from cluster.guests.migration_planner import plan
from cluster.guests.required_cpu import RequiredCpu, at_next_start
from cluster.guests.volume_ids import is_image, is_of_host, storage_of
from cluster.hypervisor.base import Hypervisor, Run
from cluster.hypervisor.containers.base import ContainerHost
from cluster.message import Message, joined
from cluster.node.guests.config.files import OPTIONS, Found, GuestFiles, Store
from cluster.node.migration.calls import call
from cluster.node.migration.messages import Survey
from cluster.node.migration.speed import Speeds
from cluster.node.migration.survey import Surveyor
from cluster.node.peer_lines import OpenLine
from cluster.node.replication.replicas import for_migration
from cluster.storage.bandwidth import BandwidthLimits

SURVEY_S = 8.0
CPUS_BYTES_MAX = 4000  # in one request, which travels in an HTTP header
FORECASTS_MAX = 256


@dataclass(frozen=True, slots=True)
class Wish:
    """`storages` comes from `storage_map`. `limit_kib_s` is 0 for no limit, or None for the configured one.

    `online` allows a running guest to migrate. A container is then restarted, and has `shutdown_s` to shut down.
    `network` and `type` override the datacenter's `migration` option. `user` has requested the limit.
    `reason` is for the task log of a migration that no user has requested.
    """

    guest_id: int
    target: str
    online: bool = True
    storages: Mapping[str, str] = field(default_factory=dict)
    limit_kib_s: int | None = None
    shutdown_s: int = 180
    network: str = ""
    type: str = ""
    user: str = ROOT
    purpose: Purpose = Purpose.OPTIONAL
    reason: str = ""
    force: bool = False


@dataclass(frozen=True, slots=True)
class Situation:
    source: Host
    migrants: list[Migrant]
    others: list[Host]
    running: dict[int, Run]


class Planning:
    """`others` returns the names of all other nodes."""

    def __init__(
        self,
        files: GuestFiles,
        store: Store,
        hypervisor: Hypervisor,
        surveyor: Surveyor,
        open_line: OpenLine,
        others: Callable[[], Sequence[str]],
        containers: ContainerHost,
        speeds: Speeds,
        limits: BandwidthLimits,
    ) -> None:
        self._files, self._store, self._hypervisor, self.surveyor = files, store, hypervisor, surveyor
        self._open_line, self._others, self._containers = open_line, others, containers
        self._speeds, self._limits = speeds, limits
        self._foreseen: dict[tuple[int, str], Forecast] = {}
        self._ha = Files(lambda: store.tree)

    def reservations(self, purpose: Purpose) -> Reservations:
        return Reservations(self._ha, self._files.node, purpose)

    async def checked(self, wish: Wish, found: Found) -> tuple[Plan, Run | None]:
        """Raises Conflict with all blockers."""
        now = await self.situation([found], [wish.target], wish.storages, wish.purpose)
        transport = now.migrants[0].transport.overridden(wish.network, wish.type)
        migrant = replace(now.migrants[0], transport=transport, force=wish.force and wish.user == ROOT)
        planned, run = plan(migrant, now.source, now.others[0], wish.storages), now.running.get(wish.guest_id)
        if planned.hindrances:
            raise Conflict(planned.refusal)
        if now.migrants[0].restarts and not wish.online:
            raise Conflict(Message("A running container requires a restart migration."))
        if run is not None and not wish.online:
            raise Conflict("can't migrate running VM without --online")
        return planned, run

    async def check_offline(self, found: Found, target: str) -> None:
        """Raises Conflict with the blockers that would remain after the guest's shutdown."""
        now = await self.situation([found], [target], {}, Purpose.REQUIRED, as_stopped=True)
        planned = plan(now.migrants[0], now.source, now.others[0], {})
        if planned.hindrances:
            raise Conflict(planned.refusal)

    async def situation(
        self,
        machines: Sequence[Found],
        nodes: Iterable[str] | None = None,
        storages: Mapping[str, str] | None = None,
        purpose: Purpose = Purpose.OPTIONAL,
        *,
        as_stopped: bool = False,
    ) -> Situation:
        """Surveys `nodes`, by default all others. With `storages`, they also list their images of the first guest,
        and verify that they can access its shared volumes."""
        source, running = await self.surveyor.host(), await self._containers.running()
        if any(each.kind is Kind.MACHINE for each in machines):  # a node may have no libvirt
            running |= await self._hypervisor.running()
        transport = read_transports(self._store.tree.read(OPTIONS) or b"").migration
        migrants = await self.surveyor.migrants(machines, source, running)
        if as_stopped:
            migrants = [replace(each, running=False) for each in migrants]
        migrants = [replace(each, transport=transport, cpu=await self._cpu(each)) for each in migrants]
        migrants = [replace(each, replicas=await self._replicas(each.guest_id)) for each in migrants]
        volumes = {volume for each in migrants for volume in each.images}
        request = Survey(tuple(sorted(each for each in volumes if not is_image(each) and not is_of_host(each))))
        shared = [] if storages is None else declared_shared(machines[0].config, source)
        if storages is not None:
            there = {*map(storage_of, filter(is_image, (*volumes, *shared))), *storages.values()}
            there |= {LOCAL} if any(map(is_of_host, volumes)) else set()
            request = Survey((*request.library, *shared), machines[0].guest_id, tuple(sorted(there)))
        cpus = _batches(each.cpu for each in migrants if each.cpu)
        others = await asyncio.gather(*(self._host(name, request, cpus) for name in nodes or self._others()))
        if absent := [each for each in shared if any(not host.problem and each not in host.volumes for host in others)]:
            migrants[0] = replace(migrants[0], unshared=tuple(await self.surveyor.sizes(absent)))
        reservations = self.reservations(purpose)
        migrants = [replace(each, constraints=_constraints(reservations, each.guest_id, others)) for each in migrants]
        return Situation(source, migrants, others, running)

    async def hosts(self, nodes: Iterable[str]) -> list[Host]:
        """Surveys other nodes, for no guest in particular."""
        return await asyncio.gather(*(self._host(name, Survey(), [{}]) for name in nodes))

    async def _replicas(self, guest_id: int) -> dict[str, Replica]:
        replicas = for_migration(self._store.tree, guest_id)
        volumes = {volume for each in replicas.values() for volume in each.volumes}
        return replicas if await self.surveyor.stands_alone(volumes) else {}

    async def forecast(self, migrant: Migrant, planned: Plan) -> Forecast | None:
        """Takes a second or two. None if a measurement fails."""
        guest_id, migrator = migrant.guest_id, self._hypervisor.migrator
        if not migrant.running and not planned.disk_bytes:
            return Forecast(0, 0.0)
        try:
            rate = await self._speeds.rate(planned.target, planned.route)
            dirty_rate = await migrator.dirty_rate(guest_id) if migrant.live else 0
        except QuireError:
            return None
        rate = min(rate, self.limit(Wish(guest_id, planned.target), planned, live=migrant.live) or rate)
        if len(self._foreseen) >= FORECASTS_MAX:
            self._foreseen.clear()
        estimate = forecast(planned.disk_bytes, migrant.memory_used, dirty_rate, rate, wanted_pause_s(migrant.config))
        if migrant.restarts:
            in_use = (each for each in planned.transfers if each.volume in mounted(migrant.config.main).values())
            estimate = restart_forecast(planned.disk_bytes, sum(each.image.used for each in in_use), rate)
        self._foreseen[guest_id, planned.target] = estimate
        return estimate

    def foreseen(self, wish: Wish) -> str:
        """The earlier estimate, once, for the task log; "" if there was none."""
        if (estimate := self._foreseen.pop((wish.guest_id, wish.target), None)) is None:
            return ""
        return f"Estimate: {estimate.duration_s:.1f} s, {estimate.size >> 20} MiB, downtime {estimate.pause_s:.2f} s."

    def limit(self, wish: Wish, planned: Plan, *, live: bool) -> int:
        """Bytes per second; 0 for no limit. RAM is on no storage, so the datacenter's limit always applies to it."""
        copied = (volume for each in planned.transfers for volume in (each.volume, each.to) if not is_of_host(volume))
        storages = list(map(storage_of, (*copied, *planned.discs)))
        limits = [
            self._limits.kib_s("migration", each, wish.limit_kib_s, wish.user) << 10
            for each in ((storages, []) if live else (storages,))
        ]
        if wish.limit_kib_s is None:
            limits.append(int(self._files.settings(wish.guest_id).get("migrate_speed", 0)) << 20)
        return min(filter(None, limits), default=0)

    def option(self, name: str) -> str:
        return read_key_values(self._store.tree.read(OPTIONS) or b"").values.get(name, "").lower()

    async def _cpu(self, migrant: Migrant) -> RequiredCpu | None:
        if migrant.live:
            with contextlib.suppress(NotFound):  # it has just stopped
                return await self._hypervisor.cpus.of_running(migrant.guest_id)
        return at_next_start(migrant.config, custom_models(self._files.cpu_models()))

    async def _survey(self, name: str, request: Survey) -> Host:
        async with time_limit(SURVEY_S):
            return msgspec.convert(await call(self._open_line, name, request), Host)

    async def _host(self, name: str, request: Survey, cpus: Sequence[dict[str, RequiredCpu]]) -> Host:
        try:
            host = await self._survey(name, msgspec.structs.replace(request, cpus=cpus[0]))
            if host.cpu_refusals is not None:
                for batch in cpus[1:]:
                    host.cpu_refusals.update((await self._survey(name, Survey(cpus=batch))).cpu_refusals or {})
            return host
        except (PeerError, TimeoutError):
            return Host(name, Message("{name} does not answer.", name=name))
        except QuireError as error:
            return Host(name, joined([f"{name}:", error.message]))


def _batches(cpus: Iterable[RequiredCpu]) -> list[dict[str, RequiredCpu]]:
    batches: list[dict[str, RequiredCpu]] = [{}]
    for key, cpu in {each.key: each for each in cpus}.items():
        if batches[-1] and len(codec.to_json([batches[-1], cpu])) > CPUS_BYTES_MAX:
            batches.append({})
        batches[-1][key] = cpu
    return batches


def _constraints(reservations: Reservations, guest_id: int, hosts: Sequence[Host]) -> Constraints:
    obstacles = {host.name: reservations.obstacle(guest_id, host.name) for host in hosts}
    unfit = {host.name: reservations.unmet_requirement(guest_id, host) for host in hosts}
    return Constraints(obstacles, reservations.companions(guest_id), reservations.opponents(guest_id), unfit)
