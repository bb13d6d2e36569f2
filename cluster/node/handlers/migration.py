"""Requests that move machines: one, many, or all of this node; and the plans for it."""

from __future__ import annotations

from dataclasses import asdict
from typing import TYPE_CHECKING, Any

from cluster.control import migration_requests as ask
from cluster.control.conversation import Handler
from cluster.control.request import Request
from cluster.errors import InvalidInput
from cluster.guests.migration import Host, Migrant, Plan, devices_of, is_iso, plan, storage_map
from cluster.guests.placement import share
from cluster.guests.processors import common_model
from cluster.node.migration.planning import Wish

if TYPE_CHECKING:
    from cluster.node.parts import Parts


def handlers(node: Parts) -> dict[type[Request], Handler]:
    migration = node.guests.migration
    planning, maintenance, balance = migration.planning, migration.maintenance, migration.balance

    def other(name: str) -> str:
        """Raises NotFound."""
        if node.forwarding.locate(name).local:
            raise InvalidInput("The machine is there already.", fields={"target": "must be another node"})
        return name

    async def foreseen(migrant: Migrant, planned: Plan) -> dict[str, Any] | None:
        told = None if planned.hindrances else await planning.forecast(migrant, planned)
        return asdict(told) if told else None

    async def planned(request: ask.PlanMigration) -> Any:
        storages, wanted = storage_map(request.storages), request.target and other(request.target)
        now = await planning.situation([node.guests.files.here(request.vmid)], None, storages)
        migrant = now.migrants[0]
        plans = [(host, plan(migrant, now.source, host, storages)) for host in now.others]
        plans.sort(key=lambda each: (bool(each[0].problem), len(each[1].hindrances), share(each[0]), each[0].name))
        chosen = next((each for _, each in plans if wanted in ("", each.target)), None)
        return {
            "running": migrant.running, "devices": devices_of(migrant.config), "has_cpu": "cpu" in migrant.config.main,
            "local_disks": [
                {"volid": volume, "size": image.size, "cdrom": int(is_iso(volume))}
                for volume, image in migrant.images.items()
            ],
            "common_cpu": common_model(each.processor for each in (now.source, *now.others) if each.processor.flags),
            "nodes": [_node_row(*each) for each in plans], "target": chosen.target if chosen else "",
            "forecast": chosen and await foreseen(migrant, chosen),
        }  # fmt: skip

    async def migrate(request: ask.MigrateGuest) -> Any:
        storages = storage_map(request.storages)
        wish = Wish(
            request.vmid, other(request.target), request.online, storages, request.limit_kib_s, request.shutdown_s
        )
        return {"upid": await migration.departure.begin(wish, request.user)}

    async def migrate_all(request: ask.MigrateGuests) -> Any:
        return {"upid": maintenance.migrate_all(request.vmids, other(request.target), request.user, request.workers)}

    async def placement(request: ask.Placement) -> Any:
        noted, advice = maintenance.noted(), await balance.advice()
        return {
            "memory": round(await balance.share(), 2), "automatic": balance.is_automatic(),
            "maintenance": "" if noted is None else "ending" if noted.ending else "on",
            "advice": advice and {
                "vmid": advice.migrant.guest_id, "target": advice.plan.target, "frees": advice.migrant.memory_used,
            },
        }  # fmt: skip

    async def switch(request: ask.SwitchBalance) -> None:
        await balance.switch(request.user, automatic=request.automatic)

    async def emptying(request: ask.PlanMaintenance) -> Any:
        return [
            _machine_row(*each) for each in await maintenance.plan(stopped=request.stopped, restart=request.restart)
        ]

    async def begin(request: ask.BeginMaintenance) -> Any:
        upid = maintenance.begin(
            request.user,
            stopped=request.stopped,
            restart=request.restart,
            workers=request.workers,
            deadline_s=request.deadline_s,
        )
        return {"upid": upid}

    async def end(request: ask.EndMaintenance) -> Any:
        upid = maintenance.end(
            request.user, bring_back=request.bring_back, workers=request.workers, deadline_s=request.deadline_s
        )
        return {"upid": upid}

    return {
        ask.PlanMigration: planned, ask.MigrateGuest: migrate, ask.MigrateGuests: migrate_all, ask.Placement: placement,
        ask.SwitchBalance: switch, ask.PlanMaintenance: emptying, ask.BeginMaintenance: begin, ask.EndMaintenance: end,
    }  # fmt: skip


def _node_row(host: Host, planned: Plan) -> dict[str, Any]:
    return {
        "node": host.name, "memory_free": host.memory_free, "missing_storages": planned.missing_storages,
        "hindrances": list(map(asdict, planned.hindrances)), "warnings": list(map(asdict, planned.warnings)),
    }  # fmt: skip


def _machine_row(migrant: Migrant, planned: Plan) -> dict[str, Any]:
    return {
        "vmid": migrant.guest_id, "name": migrant.config.main.get(migrant.config.kind.name_key, ""),
        "running": int(migrant.running), "restarts": int(migrant.restarts),
        "target": "" if planned.hindrances else planned.target,
        "size": planned.disk_bytes + (migrant.memory_used if migrant.live else 0),
        "hindrances": list(map(asdict, planned.hindrances)),
    }  # fmt: skip
