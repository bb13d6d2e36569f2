"""Requests about containers: their own, and those about a guest when that is one."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.access.names import ROOT
from cluster.control import guest_requests as ask
from cluster.control.container_requests import ContainerInterfaces, CreateContainer, GuestKind
from cluster.control.conversation import Handler
from cluster.control.request import Request
from cluster.errors import Conflict, Forbidden, InvalidInput
from cluster.guests import container, creation, schema
from cluster.guests.config import Values
from cluster.guests.id_maps import id_map
from cluster.guests.keys import Kind
from cluster.guests.migration import storage_of
from cluster.guests.properties import is_true, parse_properties
from cluster.hypervisor.containers.base import Seed
from cluster.message import Message
from cluster.node.access.guest_settings import demand_for_values
from cluster.node.access.volumes import demand_read
from cluster.node.containers.volumes import images_of
from cluster.node.guests.password_hash import hashed
from cluster.node.guests.settings import Wanted, changed_values
from cluster.node.handlers.other_node import other_node

if TYPE_CHECKING:
    from cluster.node.parts import Parts

ONLY_MACHINES = (
    ask.ImportDisk, ask.AskAgent, ask.SendKey, ask.CloudInitChanges, ask.CloudInitDocument, ask.RenewCloudInit,
    ask.ConvertGuest,
)  # fmt: skip
NO_MACHINE = "This cannot be done with a container."


def handlers(node: Parts) -> dict[type[Request], Handler]:
    files, own = node.guests.files, node.guests.containers

    async def kind(request: GuestKind) -> Any:
        found = files.kind(request.vmid)
        return found and found.value

    async def create(request: CreateContainer) -> Any:
        if ":vztmpl/" not in request.template:
            raise InvalidInput(
                "That is no template.", fields={"ostemplate": "must be like local:vztmpl/debian.tar.zst"}
            )
        demand_read(node.access.rights, request.user, request.template)
        values = request.settings()
        demand_values(node, request.user, Kind.CONTAINER, request.vmid, values)
        _check(node, values, request.user, privileged=not is_true(values.get("unprivileged"), True))
        seed = Seed(request.template, hashed(request.password.reveal()) if request.password else "", request.ssh_keys)
        upid, guest_id = await own.provisioning.create(values, seed, request.user, request.vmid, request.start)
        return {"upid": upid, "vmid": guest_id}

    async def interfaces(request: ContainerInterfaces) -> Any:
        files.here(request.vmid)
        return await own.host.interfaces(request.vmid) if request.vmid in await own.host.running() else None

    return {GuestKind: kind, CreateContainer: create, ContainerInterfaces: interfaces}


def by_kind(node: Parts, of_machines: dict[type[Request], Handler]) -> dict[type[Request], Handler]:
    """The same table, in which a request about a container goes to what does that for containers."""
    of_containers = _of_guests(node)

    async def either(request: Any) -> Any:
        is_container = node.guests.files.kind(request.vmid) is Kind.CONTAINER
        return await (of_containers if is_container else of_machines)[type(request)](request)

    return {kind: either if kind in of_containers else handler for kind, handler in of_machines.items()}


def _of_guests(node: Parts) -> dict[type[Request], Handler]:
    files, own = node.guests.files, node.guests.containers

    async def start(request: ask.StartGuest) -> Any:
        return {"upid": await own.power.start(request.vmid, request.user)}

    async def end(request: ask.EndGuest) -> Any:
        if request.how == "reset":
            raise Conflict(NO_MACHINE)
        return {
            "upid": await own.power.end(
                request.vmid,
                request.user,
                request.how,
                request.timeout_s,
                request.force,
                skip_lock=request.ignores_lock,
            )
        }

    async def suspend(request: ask.SuspendGuest) -> Any:
        if request.to_disk:
            raise Conflict(NO_MACHINE)
        return {"upid": await own.power.pause(request.vmid, request.user)}

    async def resume(request: ask.ResumeGuest) -> Any:
        return {"upid": await own.power.resume(request.vmid, request.user)}

    async def change(request: ask.ChangeGuest) -> Any:
        config = files.here(request.vmid).config
        changed = changed_values(request.set, config.main)
        demand_values(node, request.user, Kind.CONTAINER, request.vmid, changed)
        _check(node, changed, request.user, privileged=not id_map(config))
        wanted = Wanted(request.set, tuple(request.delete), tuple(request.revert), request.digest)
        pending = await own.settings.change(request.vmid, wanted, request.user)
        return {"pending": pending, "warnings": schema.warnings(Kind.CONTAINER, request.set)}

    async def clone(request: ask.CloneGuest) -> Any:
        if not id_map(files.here(request.vmid).config):
            node.access.rights.demand(request.user, "/", "Sys.Modify")
        _check_storage(node, "storage", request.storage)
        given = {key: text for key, text in (("hostname", request.name), ("description", request.description)) if text}
        upid, guest_id = await own.provisioning.clone(
            request.vmid, request.user, request.newid, given, request.storage, request.snapshot,
            other_node(node, request.target),
        )  # fmt: skip
        return {"upid": upid, "vmid": guest_id}

    async def template(request: ask.MakeTemplate) -> None:
        await own.provisioning.make_template(request.vmid, request.user)

    async def destroy(request: ask.DestroyGuest) -> Any:
        begin = own.provisioning.destroy
        return {"upid": await begin(request.vmid, request.user, for_good=request.for_good, force=request.force)}

    async def resize(request: ask.ResizeDisk) -> Any:
        return {"upid": own.volumes.resize(request.vmid, request.disk, request.size, request.user, request.digest)}

    async def move(request: ask.MoveDisk) -> Any:
        guest_id, disk, user = request.vmid, request.disk, request.user
        if request.other is None:
            _check_storage(node, "storage", request.storage)
            return {"upid": own.volumes.move(guest_id, disk, request.storage, user, request.delete, request.digest)}
        key = request.other_disk or disk
        if any([await own.power.is_up(each) for each, its in ((guest_id, disk), (request.other, key)) if "mp" in its]):
            raise Conflict(Message("cannot move volumes of a running container"))
        if disk.startswith("unused") and not key.startswith("unused"):
            raise InvalidInput("It has no mount point.", fields={"target-volume": "must be like unused0"})
        return {"upid": node.guests.disk_moves.to_guest(guest_id, disk, request.other, key, user, request.digest)}

    async def feature(request: ask.GuestFeature) -> Any:
        volumes = images_of(files.here(request.vmid).config.main).values()
        return {"has": all(each.endswith(".raw") for each in volumes), "nodes": [files.node]}

    async def kept(request: ask.GuestSnapshots) -> Any:
        rows = node.guests.snapshots.rows(request.vmid, await own.power.is_up(request.vmid))
        return [{key: value for key, value in row.items() if key != "vmstate"} for row in rows]

    async def take(request: ask.TakeSnapshot) -> Any:
        return {"upid": own.snapshots.take(request.vmid, request.name, request.user, request.description)}

    async def forget(request: ask.DeleteSnapshot) -> Any:
        return {"upid": own.snapshots.delete(request.vmid, request.name, request.user)}

    async def roll_back(request: ask.RollBack) -> Any:
        return {"upid": own.snapshots.roll_back(request.vmid, request.name, request.user, request.start)}

    async def give_back(request: ask.GiveGuestBack) -> Any:
        return {"upid": own.adoption.give_back(request.vmid, request.user)}

    async def refuse(_request: Request) -> None:
        raise Conflict(NO_MACHINE)

    return {
        ask.StartGuest: start, ask.EndGuest: end, ask.SuspendGuest: suspend, ask.ResumeGuest: resume,
        ask.ChangeGuest: change, ask.CloneGuest: clone, ask.MakeTemplate: template, ask.DestroyGuest: destroy,
        ask.ResizeDisk: resize, ask.MoveDisk: move, ask.GuestFeature: feature, ask.GuestSnapshots: kept,
        ask.TakeSnapshot: take, ask.DeleteSnapshot: forget, ask.RollBack: roll_back, ask.GiveGuestBack: give_back,
        **dict.fromkeys(ONLY_MACHINES, refuse),
    }  # fmt: skip


def demand_values(node: Parts, user: str, kind: Kind, guest_id: int | None, given: Values) -> None:
    """Check the permissions that new values need. Raises Forbidden, InvalidInput."""
    if kind is Kind.MACHINE:
        values = creation.checked(kind, given, cpu_models=node.guests.files.cpu_models())
    else:
        values = container.checked(given, bytes, {})
    demand_for_values(node.access.rights, node.guests.disks.ownership, user, guest_id, values)


def _check(node: Parts, values: Values, user: str, *, privileged: bool) -> None:
    features = {name for name, text in parse_properties(values.get("features", "")).items() if text != "0"}
    if user != ROOT and features - (set() if privileged else {"nesting", "keyctl"}):
        raise Forbidden(f"Only {ROOT} may give this container these features.")
    for key, volume in images_of(container.checked(values, bytes, {})).items():
        _check_storage(node, key, storage_of(volume))


def _check_storage(node: Parts, key: str, storage: str) -> None:
    if storage and "rootdir" not in node.storages.one(storage).content:
        reason = Message("Storage {storage} does not allow container volumes.", storage=storage)
        raise InvalidInput(reason, fields={key: reason})
