"""`migrate` and `migrateall`, and the Quire extensions `maintenance` and `placement`."""

from __future__ import annotations

from typing import Annotated, Any, Literal

import msgspec
from msgspec import Meta

from cluster.control import migration_requests as requests
from cluster.control.guest_requests import Guests
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, OpenRow
from datacenter.api.guests.node_guests import AtOnce, guest_ids
from datacenter.api.guests.vms import GUEST, TASK_TIMEOUT_S, OfGuest, OfNode, begun, post
from datacenter.api.permission import Within, perm
from datacenter.api.types import Count, NameList, NodeName, TextList, Upid

MIGRATE = perm("/vms/{vmid}", "VM.Migrate")
EACH = Within(
    "VM.Migrate on each guest. Without `vms`, only guests on which the caller has this privilege are migrated."
)
EMPTY = Within("Sys.Modify on /nodes and VM.Migrate on /vms.")
MAINTENANCE, PLACEMENT = "/nodes/{node}/maintenance", "/nodes/{node}/placement"
Minutes = Annotated[int, Meta(ge=1, le=2880, description="a number from 1 to 2880")]


class PlanParameters(OfGuest, kw_only=True):
    target: NodeName | None = None
    targetstorage: TextList | None = None


class MigrateParameters(OfGuest, kw_only=True):
    """`bwlimit` is in KiB/s. Only root@pam may set `migration_network`. The data is encrypted with every
    `migration_type`. Local disks are always migrated. `with-conntrack-state` has no effect. With `force`,
    root@pam can migrate a stopped VM that has local devices."""

    target: NodeName
    online: bool = False
    targetstorage: TextList | None = None
    bwlimit: Count | None = None
    with_local_disks: bool = msgspec.field(default=False, name="with-local-disks")
    with_conntrack_state: bool = msgspec.field(default=False, name="with-conntrack-state")
    migration_type: Literal["secure", "insecure"] | None = None
    migration_network: str | None = None
    force: bool = False


class Several(OfNode, kw_only=True):
    max_workers: AtOnce | None = msgspec.field(default=None, name="max-workers")


class MigrateAllParameters(Several, kw_only=True):
    target: NodeName
    vms: NameList | None = None
    maxworkers: AtOnce | None = None
    with_local_disks: bool = msgspec.field(default=False, name="with-local-disks")


class PlanAllParameters(OfNode, kw_only=True):
    target: NodeName
    vms: NameList | None = None


class EmptyingParameters(OfNode, kw_only=True):
    stopped: bool = False
    restart: bool = False


class BeginParameters(Several, kw_only=True):
    """`restart` lets running containers move."""

    stopped: bool = False
    restart: bool = False
    minutes: Minutes = 60


class EndParameters(Several, kw_only=True):
    bring_back: bool = msgspec.field(default=True, name="bring-back")
    minutes: Minutes = 60


class BalanceParameters(OfNode, kw_only=True):
    automatic: bool


class PlanRow(OpenRow, kw_only=True):
    """Migration preconditions. `plan` is a Quire extension that contains the blockers on each node, how to resolve
    them, and the migration estimate."""

    running: int
    allowed_nodes: list[str]


class EmptyingRow(OpenRow, kw_only=True):
    """A planned migration. `target` is empty if the guest cannot be migrated to any node; `hindrances` lists the
    reasons."""

    vmid: int
    target: str


class PlacementRow(OpenRow, kw_only=True):
    memory: float
    maintenance: Literal["", "on", "ending"]


async def planned(call: Call, params: PlanParameters) -> dict[str, Any]:
    request = requests.PlanMigration(params.vmid, params.target or "", params.targetstorage or "", call.user)
    result = await gateway.call(request, timeout_s=TASK_TIMEOUT_S)
    return {
        "running": int(result["running"]),
        "local_disks": result["local_disks"],
        "local_resources": result["devices"],
        "allowed_nodes": sorted(each["node"] for each in result["nodes"] if not each["hindrances"]),
        "not_allowed_nodes": {
            each["node"]: {"unavailable_storages": each["missing_storages"]} if each["missing_storages"] else {}
            for each in result["nodes"]
        },
        "mapped-resources": list(result["mappings"]),
        "mapped-resource-info": {key: {"name": name} for key, name in result["mappings"].items()},
        "has-dbus-vmstate": 0,
        "plan": {key: result[key] for key in ("nodes", "target", "forecast", "common_cpu", "has_cpu")},
    }


async def migrate(call: Call, params: MigrateParameters) -> str:
    storages = params.targetstorage or ""
    request = requests.MigrateGuest(
        params.vmid,
        params.target,
        params.online,
        storages,
        params.bwlimit,
        call.user,
        network=params.migration_network or "",
        type=params.migration_type or "",
        force=params.force,
    )
    return await begun(request)


async def migrate_all(call: Call, params: MigrateAllParameters) -> str:
    workers = params.max_workers or params.maxworkers
    return await begun(requests.MigrateGuests(params.target, guest_ids(params.vms), workers, call.user))


async def plan_all(call: Call, params: PlanAllParameters) -> list[requests.PlannedMigration]:
    rows = await gateway.call(requests.PlanMigrations(params.target, guest_ids(params.vms), call.user), TASK_TIMEOUT_S)
    await hide_names(call, rows)
    return rows


async def emptying(call: Call, params: EmptyingParameters) -> list[requests.PlannedMigration]:
    rows = await gateway.call(requests.PlanMaintenance(params.stopped, params.restart, call.user), TASK_TIMEOUT_S)
    await hide_names(call, rows)
    return rows


async def hide_names(call: Call, rows: list[requests.PlannedMigration]) -> None:
    """A plan includes the guests that the caller may not see."""
    visible = {each["vmid"] for each in await gateway.call(Guests(call.user))}
    for row in rows:
        if row["vmid"] not in visible:
            row["name"] = ""


async def begin(call: Call, params: BeginParameters) -> str:
    return await begun(
        requests.BeginMaintenance(params.stopped, params.restart, params.max_workers, params.minutes * 60, call.user)
    )


async def end(call: Call, params: EndParameters) -> str:
    return await begun(requests.EndMaintenance(params.bring_back, params.max_workers, params.minutes * 60, call.user))


async def placement(call: Call, params: OfNode) -> dict[str, Any]:
    result = await gateway.call(requests.Placement(call.user), timeout_s=TASK_TIMEOUT_S)
    return {**result, "automatic": int(result["automatic"])}


async def balance(call: Call, params: BalanceParameters) -> None:
    await gateway.call(requests.SwitchBalance(params.automatic, call.user))


ENDPOINTS = (
    Endpoint(
        "GET", f"{GUEST}/migrate", "Check which nodes a VM can migrate to and what the migration requires.", planned,
        MIGRATE, PlanParameters, PlanRow, on_node=True,
    ),
    post("/migrate", "Migrate a VM to another node.", migrate, MIGRATE, MigrateParameters),
    Endpoint("GET", "/nodes/{node}/migrateall", "Check which guests of a node can migrate to another node.", plan_all,
             EACH, PlanAllParameters, list[EmptyingRow], on_node=True),
    Endpoint("POST", "/nodes/{node}/migrateall", "Migrate the guests on a node to another node.", migrate_all, EACH,
             MigrateAllParameters, Upid, on_node=True),
    Endpoint(
        "GET", MAINTENANCE, "Preview the migration target of each guest if the node enters maintenance mode.", emptying,
        perm("/vms", "VM.Migrate"), EmptyingParameters, list[EmptyingRow], on_node=True,
    ),
    Endpoint(
        "POST", MAINTENANCE, "Enter maintenance mode and migrate the node's guests to other nodes.", begin, EMPTY,
        BeginParameters, Upid, on_node=True,
    ),
    Endpoint(
        "DELETE", MAINTENANCE, "Exit maintenance mode and, by default, migrate the node's guests back.", end, EMPTY,
        EndParameters, Upid, on_node=True,
    ),
    Endpoint(
        "GET", PLACEMENT, "Get the memory usage of a node and a recommendation for which guest to migrate away.",
        placement, perm("/vms", "VM.Audit"), OfNode, PlacementRow, on_node=True,
    ),
    Endpoint(
        "PUT", PLACEMENT, "Enable or disable automatically applying a node's migration recommendations.", balance,
        EMPTY, BalanceParameters, None, on_node=True,
    ),
)  # fmt: skip
