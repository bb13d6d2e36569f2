"""/cluster/bulk-action/guest: start, shut down, suspend or migrate guests on any nodes."""

from __future__ import annotations

from cluster.control.bulk_requests import BulkAction, GuestOperation
from cluster.errors import InvalidInput
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters
from datacenter.api.guests.node_guests import AtOnce
from datacenter.api.guests.vms import begun
from datacenter.api.parameters import HEADLINE
from datacenter.api.permission import Within
from datacenter.api.types import Count, GuestId, NodeName, StorageId, Upid

GUESTS = "/cluster/bulk-action/guest"
POWER = Within("VM.PowerMgmt on each guest in `vms`; without `vms`, on /.")


class BulkParameters(Parameters, kw_only=True, rename="kebab"):
    vms: list[GuestId] | None = None
    max_workers: AtOnce | None = None
    maxworkers: AtOnce | None = None


class BulkStartParameters(BulkParameters, kw_only=True, rename="kebab"):
    """`timeout` applies to VMs."""

    timeout: Count | None = None


class BulkShutdownParameters(BulkParameters, kw_only=True, rename="kebab"):
    """`timeout` (default 180 s) applies to guests without a shutdown timeout of their own. A guest is then stopped
    unless `force-stop` is 0. A paused guest is stopped only if `force-stop` is 1."""

    timeout: Count | None = None
    force_stop: bool | None = None


class BulkSuspendParameters(BulkParameters, kw_only=True, rename="kebab"):
    to_disk: bool = False
    statestorage: StorageId | None = None


class BulkMigrateParameters(BulkParameters, kw_only=True, rename="kebab"):
    """With `online`, running VMs migrate live and running containers restart. With `with-local-disks=0`, a running VM
    that has local disks is not migrated."""

    target: NodeName
    online: bool = False
    with_local_disks: bool = True


async def start(call: Call, params: BulkStartParameters) -> str:
    return await _run(call, params, GuestOperation("start", timeout_s=params.timeout))


async def shut_down(call: Call, params: BulkShutdownParameters) -> str:
    return await _run(call, params, GuestOperation("shutdown", timeout_s=params.timeout, force=params.force_stop))


async def suspend(call: Call, params: BulkSuspendParameters) -> str:
    if params.statestorage and not params.to_disk:
        raise InvalidInput(HEADLINE, fields={"to-disk": "is required by statestorage"})
    return await _run(
        call, params, GuestOperation("suspend", to_disk=params.to_disk, storage=params.statestorage or "")
    )


async def migrate(call: Call, params: BulkMigrateParameters) -> str:
    return await _run(
        call,
        params,
        GuestOperation("migrate", target=params.target, online=params.online, local_disks=params.with_local_disks),
    )


async def _run(call: Call, params: BulkParameters, operation: GuestOperation) -> str:
    return await begun(BulkAction(operation, params.vms, params.max_workers or params.maxworkers, call.user))


ENDPOINTS = (
    Endpoint(
        "POST",
        f"{GUESTS}/start",
        "Start or resume guests in their startup order.",
        start,
        POWER,
        BulkStartParameters,
        Upid,
    ),
    Endpoint(
        "POST",
        f"{GUESTS}/shutdown",
        "Shut down guests in reverse startup order.",
        shut_down,
        POWER,
        BulkShutdownParameters,
        Upid,
    ),
    Endpoint(
        "POST",
        f"{GUESTS}/suspend",
        "Pause or hibernate VMs in reverse startup order.",
        suspend,
        Within(f"{POWER} `to-disk` also requires VM.Config.Disk, and Datastore.AllocateSpace on the storage."),
        BulkSuspendParameters,
        Upid,
    ),
    Endpoint(
        "POST",
        f"{GUESTS}/migrate",
        "Migrate guests to one node.",
        migrate,
        Within("VM.Migrate on each guest in `vms`; without `vms`, on /."),
        BulkMigrateParameters,
        Upid,
    ),
)
