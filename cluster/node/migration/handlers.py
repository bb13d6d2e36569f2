"""Handlers and permission checks for migration, maintenance mode and load balancing."""

from __future__ import annotations

from dataclasses import dataclass
from typing import cast

from cluster.control import migration_requests as requests
from cluster.control.responses import TaskStarted
from cluster.errors import InvalidInput
from cluster.formats.transport import canonical_network
from cluster.guests.config_volumes import volume_uses
from cluster.guests.host_resources import host_resources
from cluster.guests.migration import Migrant, Plan
from cluster.guests.migration_checks import local_devices
from cluster.guests.migration_planner import plan, storage_map
from cluster.guests.placement import share
from cluster.guests.processors import common_model
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.forwarding import Forwarding
from cluster.node.guests.config.files import GuestFiles
from cluster.node.migration.balance import Balance
from cluster.node.migration.departure import Departure
from cluster.node.migration.maintenance import Maintenance, Selection, blockers
from cluster.node.migration.planning import Planning, Wish


def _may_migrate(rights: Rights, request: requests.MigrateGuest) -> None:
    rights.demand(request.user, f"/vms/{request.vmid}", "VM.Migrate")
    if request.network:
        rights.demand_root(request.user)


def _may_evacuate(rights: Rights, request: require.ForUser) -> None:
    rights.demand(request.user, "/nodes", "Sys.Modify")
    rights.demand(request.user, "/vms", "VM.Migrate")


@dataclass(frozen=True)
class MigrationHandlers:
    files: GuestFiles
    planning: Planning
    departure: Departure
    maintenance: Maintenance
    balance: Balance
    forwarding: Forwarding

    @handles(requests.PlanMigration, require.on_guest("VM.Migrate"))
    async def plan_migration(self, request: requests.PlanMigration) -> requests.MigrationPlan:
        storages, wanted = storage_map(request.storages), request.target and self._other_node(request.target)
        now = await self.planning.situation([self.files.here(request.vmid)], None, storages)
        migrant = now.migrants[0]
        plans = [(host, plan(migrant, now.source, host, storages)) for host in now.others]
        plans.sort(key=lambda each: (bool(each[0].problem), len(each[1].hindrances), share(each[0]), each[0].name))
        chosen = next((each for _, each in plans if wanted in ("", each.target)), None)
        uses = volume_uses(migrant.config)
        return {
            "running": migrant.running,
            "devices": local_devices(migrant.config),
            "mappings": {each.key: each.mapping for each in host_resources(migrant.config.main) if each.mapping},
            "has_cpu": "cpu" in migrant.config.main,
            "local_disks": [
                cast(
                    requests.LocalDisk,
                    {"volid": volume, "size": image.size, "cdrom": 0, "is_unused": 0} | uses.get(volume, {}),
                )
                for volume, image in migrant.images.items()
            ],
            "common_cpu": common_model(each.processor for each in (now.source, *now.others) if each.processor.flags),
            "nodes": [
                {
                    "node": host.name,
                    "memory_free": host.memory_free,
                    "missing_storages": list(planned.missing_storages),
                    "hindrances": blockers(planned.hindrances),
                    "warnings": blockers(planned.warnings),
                }
                for host, planned in plans
            ],
            "target": chosen.target if chosen else "",
            "forecast": await self._estimate(migrant, chosen) if chosen and not chosen.hindrances else None,
        }

    @handles(requests.MigrateGuest, _may_migrate)
    async def migrate(self, request: requests.MigrateGuest) -> TaskStarted:
        storages, target = storage_map(request.storages), self._other_node(request.target)
        wish = Wish(
            request.vmid,
            target,
            request.online,
            storages,
            request.limit_kib_s,
            request.shutdown_s,
            _network(request.network),
            request.type,
            request.user,
            force=request.force,
        )
        return {"upid": await self.departure.begin(wish, request.user)}

    @handles(requests.MigrateGuests, require.on_guests("VM.Migrate"))
    async def migrate_all(self, request: requests.MigrateGuests) -> TaskStarted:
        target = self._other_node(request.target)
        return {"upid": self.maintenance.migrate_all(request.vmids, target, request.user, request.workers)}

    @handles(requests.PlanMigrations, require.on_guests("VM.Migrate"))
    async def plan_all(self, request: requests.PlanMigrations) -> list[requests.PlannedMigration]:
        return await self.maintenance.preview_all(request.vmids, self._other_node(request.target), request.user)

    @handles(requests.Placement, require.privilege("VM.Audit", "/vms"))
    async def placement(self, request: requests.Placement) -> requests.PlacementStatus:
        mode, advice = self.maintenance.noted(), await self.balance.advice()
        status = requests.PlacementStatus(
            memory=round(await self.balance.share(), 2),
            automatic=self.balance.is_automatic(),
            maintenance="" if mode is None else "ending" if mode.ending else "on",
            advice=None,
        )
        if advice:
            guest = advice.migrant
            status["advice"] = {"vmid": guest.guest_id, "target": advice.plan.target, "frees": guest.memory_used}
        return status

    @handles(requests.SwitchBalance, _may_evacuate)
    async def switch_balance(self, request: requests.SwitchBalance) -> None:
        await self.balance.switch(request.user, automatic=request.automatic)

    @handles(requests.PlanMaintenance, require.privilege("VM.Migrate", "/vms"))
    async def plan_maintenance(self, request: requests.PlanMaintenance) -> list[requests.PlannedMigration]:
        return await self.maintenance.preview(Selection(request.stopped, request.restart))

    @handles(requests.BeginMaintenance, _may_evacuate)
    async def begin_maintenance(self, request: requests.BeginMaintenance) -> TaskStarted:
        selection = Selection(request.stopped, request.restart)
        return {"upid": self.maintenance.begin(request.user, selection, request.workers, request.deadline_s)}

    @handles(requests.EndMaintenance, _may_evacuate)
    async def end_maintenance(self, request: requests.EndMaintenance) -> TaskStarted:
        upid = self.maintenance.end(
            request.user, bring_back=request.bring_back, workers=request.workers, deadline_s=request.deadline_s
        )
        return {"upid": upid}

    def _other_node(self, name: str) -> str:
        """Raises NotFound, InvalidInput."""
        if self.forwarding.locate(name).local:
            fields = {"target": Message("must be another node")}
            raise InvalidInput(Message("The guest is already on this node."), fields=fields)
        self.files.check_role(name)
        return name

    async def _estimate(self, migrant: Migrant, planned: Plan) -> requests.Estimate | None:
        if (found := await self.planning.forecast(migrant, planned)) is None:
            return None
        return {"size": found.size, "duration_s": found.duration_s, "pause_s": found.pause_s, "slowed": found.slowed}


def _network(text: str) -> str:
    try:
        return text and canonical_network(text)
    except ValueError:
        fields = {"migration_network": Message("must be like {example}", example="10.1.2.0/24")}
        raise InvalidInput("Parameter verification failed.", fields=fields) from None
