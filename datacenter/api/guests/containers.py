"""/nodes/{node}/lxc: container endpoints, derived from those for VMs where they are the same."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Any, Literal

import msgspec

from cluster.control import guest_requests as requests
from cluster.control.container_requests import ContainerInterfaces, CreateContainer, Interface
from cluster.control.migration_requests import MigrateGuest
from cluster.secret import Secret
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, OpenRow
from datacenter.api.guests import (
    adoption,
    guest_consoles,
    guest_disks,
    guest_settings,
    guest_snapshots,
    guest_usage,
    migration,
    vms,
)
from datacenter.api.guests.guest_settings import CONTAINER_KEYS, given, with_keys
from datacenter.api.guests.vms import AUDIT, TASK_TIMEOUT_S, OfGuest, begun
from datacenter.api.types import Count, Digest, GuestId, NodeName, OptionText, Password, StorageId, Text, TextList

PATH = "/nodes/{node}/lxc"
GUEST = PATH + "/{vmid}"
_MODULES = (adoption, guest_consoles, guest_disks, guest_settings, guest_snapshots, guest_usage, vms, migration)
_OF_MACHINES = {(each.method, each.path): each for module in _MODULES for each in module.ENDPOINTS}
_SAME = {
    "GET": "/pending /snapshot /snapshot/{snapname}/config /rrddata /feature /vncwebsocket",
    "POST": "/status/stop /status/shutdown /status/reboot /status/suspend /status/resume /snapshot"
    " /snapshot/{snapname}/rollback /termproxy /give-back",
    "PUT": "/resize /snapshot/{snapname}/config",
    "DELETE": "/snapshot/{snapname}",
}


class ContainerCreation(guest_settings.Creation, kw_only=True):
    """It is unprivileged unless `unprivileged` is 0. Without `rootfs` it gets 4 GiB on `storage`."""

    ostemplate: Text
    password: Password | None = None
    ssh_public_keys: OptionText | None = msgspec.field(default=None, name="ssh-public-keys")
    restore: bool = False
    ignore_unpack_errors: bool = msgspec.field(default=False, name="ignore-unpack-errors")


class ContainerStart(vms.Timed, kw_only=True):
    debug: bool | None = None


class ContainerClone(guest_settings.CloneParameters, kw_only=True):
    """With `full=0`, a template's volumes on ZFS, LVM-thin and Ceph are linked. All others are copied."""

    hostname: Text | None = None


class ContainerDestruction(guest_settings.DestroyParameters, kw_only=True):
    """`force` stops it first."""

    force: bool = False


class VolumeMove(OfGuest, kw_only=True):
    """To `storage`, or to another container."""

    volume: str
    storage: StorageId | None = None
    delete: bool = False
    digest: Digest | None = None
    bwlimit: Count | None = None
    target_vmid: GuestId | None = msgspec.field(default=None, name="target-vmid")
    target_volume: str | None = msgspec.field(default=None, name="target-volume")
    target_digest: Digest | None = msgspec.field(default=None, name="target-digest")


class ContainerMigration(OfGuest, kw_only=True):
    """A running one takes `restart`, and has `timeout` seconds to shut down."""

    target: NodeName
    restart: bool = False
    online: bool = False
    timeout: Count = 180
    target_storage: TextList | None = msgspec.field(default=None, name="target-storage")
    bwlimit: Count | None = None
    migration_type: Literal["secure", "insecure"] | None = None
    migration_network: str | None = None


class ContainerInterface(OpenRow, kw_only=True):
    name: str
    hwaddr: str


async def listing(call: Call, params: vms.ListParameters) -> list[dict[str, Any]]:
    return [row | {"type": "lxc"} for row in await vms.machines(call, params, "lxc")]


async def current(call: Call, params: OfGuest) -> dict[str, Any]:
    row = await vms.current(call, params, "lxc")
    del row["qmpstatus"]
    return row | {"type": "lxc"}


async def create(call: Call, params: Any) -> str:
    if params.restore:
        return await guest_settings.restore(
            call, params, params.ostemplate, "lxc", ignore_errors=params.ignore_unpack_errors
        )
    request = CreateContainer(
        params.ostemplate, given(params), params.vmid, params.storage or "local", Secret(params.password or ""),
        params.ssh_public_keys or "", params.start, call.user, params.bwlimit, params.pool or "", params.ha_managed,
    )  # fmt: skip
    return await begun(request)


async def clone(call: Call, params: ContainerClone) -> str:
    return await guest_settings.clone(call, msgspec.structs.replace(params, name=params.hostname or params.name))


async def template(call: Call, params: OfGuest) -> None:
    await gateway.call(requests.MakeTemplate(params.vmid, call.user), timeout_s=TASK_TIMEOUT_S)


async def destroy(call: Call, params: ContainerDestruction) -> str:
    return await begun(
        requests.DestroyGuest(
            params.vmid,
            params.for_good,
            params.force,
            call.user,
            params.purge,
            unreferenced=params.destroy_unreferenced_disks,
        )
    )


async def start(call: Call, params: ContainerStart) -> str:
    return await begun(requests.StartGuest(params.vmid, params.timeout, call.user, params.skiplock, debug=params.debug))


async def move(call: Call, params: VolumeMove) -> str:
    same = {name: value for name, value in msgspec.structs.asdict(params).items() if not name.endswith("volume")}
    moved = guest_disks.MoveParameters(disk=params.volume, target_disk=params.target_volume, **same)
    return await guest_disks.move(call, moved)


async def planned(call: Call, params: migration.PlanParameters) -> dict[str, Any]:
    if params.target == params.node:  # refused only for VMs
        params = msgspec.structs.replace(params, target=None)
    found = await migration.planned(call, params)
    return found | {"allowed-nodes": found["allowed_nodes"], "not-allowed-nodes": found["not_allowed_nodes"]}


async def migrate(call: Call, params: ContainerMigration) -> str:
    storages = params.target_storage or ""
    return await begun(
        MigrateGuest(
            params.vmid,
            params.target,
            params.restart,
            storages,
            params.bwlimit,
            call.user,
            params.timeout or 180,
            params.migration_network or "",
            params.migration_type or "",
        )
    )


async def interfaces(call: Call, params: OfGuest) -> list[dict[str, Any]] | None:
    found = await gateway.call(ContainerInterfaces(params.vmid, call.user), timeout_s=TASK_TIMEOUT_S)
    return None if found is None else list(map(_interface, found))


def _interface(found: Interface) -> dict[str, Any]:
    addresses, hardware = found.get("addr_info", []), found.get("address", "")
    return {
        "name": found["ifname"],
        "hwaddr": hardware,
        "hardware-address": hardware,
        **{each["family"]: f"{each['local']}/{each['prefixlen']}" for each in reversed(addresses)},
        "ip-addresses": [
            {"ip-address": each["local"], "ip-address-type": each["family"], "prefix": str(each["prefixlen"])}
            for each in addresses
        ],
    }


def _as_for_machines(method: str, below: str, **different: Any) -> Endpoint:
    model = _OF_MACHINES[method, vms.PATH + below]
    summary = model.summary.replace("VM", "container").replace("serial port", "console").replace("libvirt", "LXC")
    return replace(model, **{"path": PATH + below, "summary": summary, **different})


def _of_one(method: str, below: str, **different: Any) -> Endpoint:
    return _as_for_machines(method, "/{vmid}" + below, **different)


ENDPOINTS = (
    _as_for_machines("GET", "", handler=listing),
    _as_for_machines("POST", "", handler=create,
                     parameters=with_keys("NewContainer", ContainerCreation, CONTAINER_KEYS)),
    *(_of_one(method, below) for method, paths in _SAME.items() for below in paths.split()),
    _of_one("GET", "/config", handler=partial(guest_settings.config, type_="lxc")),
    _of_one("PUT", "/config", handler=partial(guest_settings.change, type_="lxc"),
            parameters=with_keys("ChangedContainer", guest_settings.Change, CONTAINER_KEYS)),
    _of_one("GET", "/status/current", handler=current),
    _of_one("POST", "/status/start", handler=start, parameters=ContainerStart),
    _of_one("POST", "/clone", handler=clone, parameters=ContainerClone),
    _of_one("POST", "/template", handler=template, parameters=OfGuest, returns=None),
    _of_one("DELETE", "", handler=destroy, parameters=ContainerDestruction),
    _of_one("POST", "/move_disk", path=f"{GUEST}/move_volume", handler=move, parameters=VolumeMove),
    _of_one("GET", "/migrate", handler=planned),
    _of_one("POST", "/migrate", handler=migrate, parameters=ContainerMigration),
    Endpoint(
        "GET", f"{GUEST}/interfaces", "List the network interfaces and addresses of a running container.", interfaces,
        AUDIT, OfGuest, list[ContainerInterface] | None, on_node=True,
    ),
)  # fmt: skip
