"""/nodes/{node}/qemu/{vmid}/config, and creating, cloning and deleting VMs. Each config key is a parameter."""

from __future__ import annotations

import contextlib
from typing import Any, Literal

import msgspec
from msgspec import UNSET, UnsetType

from cluster.control import guest_requests as requests
from cluster.control.backup_requests import RestoreBackup
from cluster.control.deployment_requests import DeployVm
from cluster.errors import InvalidInput, NotFound
from cluster.guests import schema
from cluster.guests.keys import Kind
from cluster.guests.pending import pending_rows, with_pending
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, OpenRow, Parameters, Row
from datacenter.api.guests.vms import AUDIT, GUEST, PATH, TASK_TIMEOUT_S, OfGuest, OfNode, begun, check_type, post
from datacenter.api.parameters import HEADLINE
from datacenter.api.pass_through import listed
from datacenter.api.permission import Within, perm
from datacenter.api.types import (
    Count,
    Digest,
    GuestId,
    NodeName,
    OptionList,
    OptionText,
    PoolId,
    StorageId,
    Text,
    Upid,
    WordList,
)

ALLOCATE, CLONE = (perm("/vms/{vmid}", f"VM.{one}") for one in ("Allocate", "Clone"))
CONFIG = perm(
    "/vms/{vmid}", "VM.Config.Disk", "VM.Config.CDROM", "VM.Config.CPU", "VM.Config.Memory", "VM.Config.Network",
    "VM.Config.HWType", "VM.Config.Options", "VM.Config.Cloudinit", any=True,
)  # fmt: skip

MAKE = Within(
    "VM.Allocate on /vms/{vmid} or on /pool/{pool}, the VM.Config privilege of each setting, and "
    "Datastore.AllocateSpace on the storage of each disk."
)


def _parameter_type(key: str, setting: schema.Setting) -> Any:
    """Clients send and read booleans and integers as numbers, and everything else as text."""
    if key in ("tags", "nameserver", "searchdomain"):
        return OptionList
    numbers = {schema.Type.BOOLEAN: bool, schema.Type.INTEGER: int}
    return numbers.get(setting.format.type) or (Text if setting.count > 1 else OptionText)


KEYS, CONTAINER_KEYS = (
    {key: _parameter_type(key, setting) for key, setting in schema.public(kind).items()}
    for kind in (Kind.MACHINE, Kind.CONTAINER)
)


def with_keys(name: str, base: type[Parameters], keys: dict[str, Any]) -> type[Parameters]:
    fields = [(_field(key), kind | None, msgspec.field(default=None, name=key)) for key, kind in keys.items()]
    made = msgspec.defstruct(name, fields, bases=(base,), kw_only=True, module=__name__)
    assert issubclass(made, Parameters)
    return made


def _field(key: str) -> str:
    return f"key_{key.replace('-', '_')}"


class Creation(OfNode, kw_only=True):
    """`vmid` may be left out: then the next free one is taken."""

    vmid: GuestId | None = None
    start: bool = False
    pool: PoolId | None = None
    storage: StorageId | None = None
    unique: bool = False
    force: bool = False
    ha_managed: bool = msgspec.field(default=False, name="ha-managed")
    bwlimit: Count | None = None


class Change(OfGuest, kw_only=True):
    delete: WordList | None = None
    revert: WordList | None = None
    digest: Digest | None = None
    force: bool = False
    skiplock: bool = False
    background_delay: Count | None = None


class MachineChange(Change, kw_only=True):
    """An OVA is read in place, so `import-working-storage` is unused."""

    working_storage: StorageId | None = msgspec.field(default=None, name="import-working-storage")


class MachineCreation(Creation, kw_only=True):
    """With `archive` it is restored from that backup. An OVA is read in place, so `import-working-storage` is unused.
    An import with `live-restore` starts once its disks are copied."""

    archive: Text | None = None
    live_restore: bool = msgspec.field(default=False, name="live-restore")
    working_storage: StorageId | None = msgspec.field(default=None, name="import-working-storage")


NewGuest = with_keys("NewGuest", MachineCreation, KEYS)
ChangedGuest = with_keys("ChangedGuest", MachineChange, KEYS)


class ConfigParameters(OfGuest, kw_only=True):
    """Without `current` what is pending is told as if it were so; `snapshot`: what the guest was then."""

    current: bool = False
    snapshot: str | None = None


class CloneParameters(OfGuest, kw_only=True):
    """`newid` may be left out: then the next free one is taken."""

    newid: GuestId | None = None
    name: Text | None = None
    description: OptionText | None = None
    full: bool | None = None
    storage: StorageId | None = None
    format: Literal["raw", "qcow2", "vmdk"] | None = None
    pool: PoolId | None = None
    snapname: str | None = None
    target: NodeName | None = None
    bwlimit: Count | None = None


class Deployment(OfGuest, kw_only=True):
    """The settings replace the template's, and an empty one is deleted. The boot disk grows to `disk-size`."""

    newid: GuestId | None = None
    storage: StorageId | None = None
    target: NodeName | None = None
    pool: PoolId | None = None
    disk_size: Text | None = msgspec.field(default=None, name="disk-size")
    start: bool = False
    ha_managed: bool = msgspec.field(default=False, name="ha-managed")


_CUSTOMIZABLE = """name sockets cores vcpus cpu memory balloon net0 tags onboot ciuser cipassword sshkeys ipconfig0
    nameserver"""
DeployedGuest = with_keys("DeployedGuest", Deployment, {key: KEYS[key] for key in _CUSTOMIZABLE.split()})


class DestroyParameters(OfGuest, kw_only=True):
    """It can be brought back for seven days, unless it is deleted `for-good`."""

    purge: bool = False
    destroy_unreferenced_disks: bool = msgspec.field(default=False, name="destroy-unreferenced-disks")
    skiplock: bool = False
    for_good: bool = msgspec.field(default=False, name="for-good")


class TemplateParameters(OfGuest, kw_only=True):
    disk: str | None = None


class ConfigRow(OpenRow, kw_only=True):
    digest: str


class PendingRow(Row, kw_only=True):
    """A configuration option. If only `key` and `value` are present, no change is pending."""

    key: str
    value: Any = UNSET
    pending: Any = UNSET
    delete: int | UnsetType = UNSET


async def create(call: Call, params: Any) -> str:
    if params.archive:
        return await restore(call, params, params.archive, "qemu", live=params.live_restore)
    values = given(params)
    start = params.start or (params.live_restore and any("import-from=" in each for each in values.values()))
    if params.ha_managed:
        return await begun(DeployVm(values, call.user, params.vmid, params.pool or "", start, True, params.bwlimit))
    request = requests.CreateGuest(values, params.vmid, start, call.user, params.bwlimit, params.pool or "")
    return await begun(request)


async def restore(call: Call, params: Any, archive: str, type_: str, **more: Any) -> str:
    request = RestoreBackup(
        archive, type_, params.vmid, given(params), params.storage or "", params.force, params.unique, params.start,
        limit_kib_s=params.bwlimit, user=call.user, pool=params.pool or "", ha=params.ha_managed, **more,
    )  # fmt: skip
    return await begun(request)


async def config(call: Call, params: ConfigParameters, type_: str = "qemu") -> dict[str, Any]:
    found = await gateway.call(requests.GuestConfig(params.vmid, params.snapshot or "", call.user, type_))
    values = dict(found["values"])
    if not params.current and not params.snapshot:
        values = with_pending(values, found["pending"])
    more = {name: found.get(name) for name in ("digest", "lxc") if found.get(name)}
    return {key: typed(key, value, found["type"]) for key, value in values.items()} | more


async def pending(call: Call, params: OfGuest) -> list[dict[str, Any]]:
    found = await gateway.call(requests.GuestConfig(params.vmid, user=call.user))
    return typed_rows(pending_rows(found["values"] | {"digest": found["digest"]}, found["pending"]), found["type"])


def typed_rows(rows: list[dict[str, str | int]], type_: str = "qemu") -> list[dict[str, Any]]:
    return [
        row | {name: typed(str(row["key"]), str(row[name]), type_) for name in ("value", "pending") if name in row}
        for row in rows
    ]


async def change(call: Call, params: Any, type_: str = "qemu") -> None:
    """`delete=lock` alone removes a lock that no task holds any more."""
    if listed(params.delete or "") == ["lock"] and not given(params) and not params.revert:
        await check_type(call, params, type_)
        with contextlib.suppress(NotFound):  # without a lock, it is an ordinary change
            await gateway.call(requests.UnlockGuest(params.vmid, call.user, params.digest or ""))
            return
    await gateway.call(_change_request(call, params, type_, background=False), timeout_s=TASK_TIMEOUT_S)


async def change_later(call: Call, params: Any) -> str:
    found = await gateway.call(_change_request(call, params, "qemu", background=True), timeout_s=TASK_TIMEOUT_S)
    return found["upid"]


def _change_request(call: Call, params: Any, type_: str, background: bool) -> requests.ChangeGuest:
    delete, revert = listed(params.delete or ""), listed(params.revert or "")
    values = given(params)
    if not values and not delete and not revert:
        raise InvalidInput(HEADLINE, fields={"delete": "there is nothing to change"})
    return requests.ChangeGuest(
        params.vmid,
        values,
        delete,
        revert,
        params.digest or "",
        params.force,
        background,
        user=call.user,
        skip_lock=params.skiplock,
        type=type_,
    )


async def clone(call: Call, params: CloneParameters) -> str:
    request = requests.CloneGuest(
        params.vmid, params.newid, params.name or "", params.description or "", params.full, params.storage or "",
        params.format or "", params.snapname or "", params.target or "", call.user, params.bwlimit, params.pool or "",
    )  # fmt: skip
    return await begun(request)


async def deploy(call: Call, params: Any) -> str:
    request = DeployVm(
        given(params),
        call.user,
        params.newid,
        params.pool or "",
        params.start,
        params.ha_managed,
        template=params.vmid,
        storage=params.storage or "",
        target=params.target or "",
        disk_size=params.disk_size or "",
    )
    return await begun(request)


async def template(call: Call, params: TemplateParameters) -> str | None:
    started = await gateway.call(
        requests.MakeTemplate(params.vmid, user=call.user, disk=params.disk or ""), timeout_s=TASK_TIMEOUT_S
    )
    return started["upid"] if started else None


async def destroy(call: Call, params: DestroyParameters) -> str:
    return await begun(
        requests.DestroyGuest(
            params.vmid,
            params.for_good,
            user=call.user,
            purge=params.purge,
            unreferenced=params.destroy_unreferenced_disks,
            skip_lock=params.skiplock,
        )
    )


def given(params: Any) -> dict[str, str]:
    """The config keys in the file's format. SSH keys arrive percent-encoded, and stay so."""
    values = {key: getattr(params, _field(key), None) for key in KEYS | CONTAINER_KEYS}
    return {
        key: str(int(value)) if isinstance(value, bool) else str(value)
        for key, value in values.items()
        if value is not None
    }


def typed(key: str, value: str, type_: str = "qemu") -> Any:
    """Booleans and integers as numbers, as API clients expect."""
    kind = int if key == "snaptime" else (KEYS if type_ == "qemu" else CONTAINER_KEYS).get(key)
    return int(value) if kind in (bool, int) and value.isdecimal() else value


ENDPOINTS = (
    Endpoint(
        "POST", PATH, "Create a VM.", create, MAKE, NewGuest, Upid, on_node=True,
    ),
    Endpoint("GET", f"{GUEST}/config", "Get the configuration of a VM.", config, AUDIT, ConfigParameters, ConfigRow,
             checks_guest_type=True),
    Endpoint("PUT", f"{GUEST}/config", "Update the configuration of a VM.", change, CONFIG, ChangedGuest, on_node=True,
             checks_guest_type=True),
    post("/config", "Update the configuration of a VM in a background task.", change_later, CONFIG, ChangedGuest),
    Endpoint(
        "GET", f"{GUEST}/pending", "Get the configuration of a VM, including changes pending until the next start.",
        pending, AUDIT, OfGuest, list[PendingRow],
    ),
    post("/clone", "Clone a VM or template.", clone, CLONE, CloneParameters),
    post("/deploy", "Create a VM from a template, with its own settings.", deploy, CLONE, DeployedGuest),
    post("/template", "Convert a VM to a template.", template, ALLOCATE, TemplateParameters),
    Endpoint("DELETE", GUEST, "Delete a VM.", destroy, ALLOCATE, DestroyParameters, Upid, on_node=True),
)  # fmt: skip
