"""Requests about guests: what there is, what becomes of them, and what is said to them."""

from __future__ import annotations

import time
from functools import partial
from typing import TYPE_CHECKING, Any

from cluster.control import guest_requests as ask
from cluster.control.conversation import Handler
from cluster.control.request import Request
from cluster.errors import Conflict, InvalidInput
from cluster.guests import snapshots
from cluster.guests.config import Values
from cluster.guests.drives import is_address, read_wish
from cluster.guests.keys import Kind, is_drive
from cluster.node.guests import cloud_init
from cluster.node.guests.holders import Account
from cluster.node.guests.inventory import Inventory, visible
from cluster.node.guests.listing import row
from cluster.node.guests.power import release
from cluster.node.guests.settings import Wanted, changed_values
from cluster.node.handlers.adoption import sparing_adopted
from cluster.node.handlers.containers import by_kind, demand_values
from cluster.node.handlers.downloads import demand_network
from cluster.node.handlers.other_node import other_node
from cluster.node.metrics.archive import FRAMES

if TYPE_CHECKING:
    from cluster.node.parts import Parts


def handlers(node: Parts) -> dict[type[Request], Handler]:
    guests = node.guests
    inventory = Inventory(
        guests.files, node.jobs.files, lambda guest_id: node.availability.report.of_guest(guest_id).get("hastate", "")
    )

    async def listed(request: ask.Guests) -> Any:
        state, now_s = node.publisher.state, time.time()
        nodes = {each.name: each for each in state.nodes} if state is not None else {}
        seen = [
            (guest_id, place)
            for guest_id, place in guests.files.ids().items()
            if node.access.rights.may(request.user, f"/vms/{guest_id}", "VM.Audit")
        ]
        pools = {
            guest: {"pool": name}
            for name, pool in node.access.directory.users().pools.items()
            if node.access.rights.may(request.user, f"/pool/{name}", "Pool.Audit")
            for guest in pool.guests
        }
        return [
            row(guest_id, nodes.get(name), kind, guests.files.settings(guest_id), now_s)
            | {"node": name, **pools.get(str(guest_id), {})}
            | node.availability.report.of_guest(guest_id)
            | ({"adopted": 1} if guest_id in guests.files.adopted(kind) else {})
            for guest_id, (name, kind) in seen
        ]

    async def list_inventory(request: ask.GuestInventory) -> Any:
        rows = inventory.one(request.vmid, time.time()) if request.vmid else inventory.all(time.time())
        reported = {vmid: found for card in node.board.cards.values() for vmid, found in card.guest_addresses}
        return visible(rows, reported, partial(node.access.rights.held, request.user))

    async def config(request: ask.GuestConfig) -> Any:
        found = guests.files.find(request.vmid)
        values = snapshots.find(found.config, request.snapshot) if request.snapshot else found.config.main
        of_container = {
            "lxc": found.config.raw.get(request.snapshot, []),
            "lxc_name": guests.files.adopted(found.kind).get(request.vmid, str(request.vmid)),
        }
        return {
            "type": found.kind.value, "node": found.node, "values": _masked(values), "digest": found.digest,
            "pending": {} if request.snapshot else _masked(found.config.pending), "notes": found.config.notes,
            **(of_container if found.kind is Kind.CONTAINER else {}),
        }  # fmt: skip

    async def kept(request: ask.GuestSnapshots) -> Any:
        return guests.snapshots.rows(request.vmid, request.vmid in await guests.hypervisor.running())

    async def usage(request: ask.GuestUsage) -> Any:
        if request.frame not in FRAMES:
            raise InvalidInput(f"There is no timeframe {request.frame[:20]!r}.")
        return guests.usage.rows(request.vmid, request.frame, maximum=request.maximum)

    async def next_id(request: ask.NextGuestId) -> Any:
        if request.vmid is None:
            return {"vmid": await node.guest_ids.next_free()}
        if request.vmid in guests.files.ids():
            raise InvalidInput("Parameter verification failed.", fields={"vmid": "a guest has this id already"})
        return {"vmid": request.vmid}

    def demand_images(request: ask.CreateGuest) -> None:
        """What is fetched from the web for a machine takes what fetching it alone does."""
        for wish in (read_wish(key, value) for key, value in request.values.items() if is_drive(key)):
            if is_address(wish.source):
                demand_network(node.access.rights, request.user, node.options.name)
                path = f"/storage/{guests.images.storage(wish)}"
                node.access.rights.demand(request.user, path, "Datastore.AllocateTemplate")

    async def create(request: ask.CreateGuest) -> Any:
        demand_values(node, request.user, Kind.MACHINE, request.vmid, request.values)
        demand_images(request)
        upid, guest_id = await guests.provisioning.create(request.values, request.user, request.vmid, request.start)
        return {"upid": upid, "vmid": guest_id}

    async def change(request: ask.ChangeGuest) -> Any:
        wanted = Wanted(request.set, tuple(request.delete), tuple(request.revert), request.digest, request.force)
        stored = guests.files.here(request.vmid).config.main
        demand_values(node, request.user, Kind.MACHINE, request.vmid, changed_values(request.set, stored))
        if not request.background:
            account = Account("", request.user)
            pending = await guests.settings.change(request.vmid, wanted, request.user, account.log)
            return {"pending": pending, "warnings": account.warnings()}

        async def work(task: Any) -> None:
            await guests.settings.change(request.vmid, wanted, request.user, task.log)

        return {"upid": guests.tasks.start("qmconfig", str(request.vmid), request.user, work)}

    async def destroy(request: ask.DestroyGuest) -> Any:
        return {"upid": guests.provisioning.destroy(request.vmid, request.user, request.for_good)}

    async def deleted(request: ask.DeletedGuests) -> Any:
        return [
            row
            for row in await guests.deleted.rows()
            if node.access.rights.may(request.user, f"/vms/{row['vmid']}", "VM.Allocate")
        ]

    async def restore(request: ask.RestoreGuest) -> Any:
        await guests.deleted.bring_back(request.vmid, request.user)

    async def purge(request: ask.PurgeGuest) -> Any:
        return {"upid": guests.deleted.purge(request.vmid, request.user)}

    async def clone(request: ask.CloneGuest) -> Any:
        upid, guest_id = await guests.provisioning.clone(
            request.vmid, request.user, request.newid, request.name, request.description, request.full, request.storage,
            request.format, request.snapshot, other_node(node, request.target),
        )  # fmt: skip
        return {"upid": upid, "vmid": guest_id}

    async def template(request: ask.MakeTemplate) -> Any:
        return {"upid": guests.provisioning.make_template(request.vmid, request.user)}

    async def take(request: ask.TakeSnapshot) -> Any:
        told = guests.snapshots.take(request.vmid, request.name, request.user, request.description, request.memory)
        return {"upid": told}

    async def forget(request: ask.DeleteSnapshot) -> Any:
        return {"upid": guests.snapshots.delete(request.vmid, request.name, request.user, request.force)}

    async def roll_back(request: ask.RollBack) -> Any:
        return {"upid": guests.snapshots.roll_back(request.vmid, request.name, request.user, request.start)}

    async def describe(request: ask.DescribeSnapshot) -> Any:
        edit = guests.snapshots.describe(request.vmid, request.name, request.description)
        await guests.files.change(request.vmid, edit, request.user)

    async def resize(request: ask.ResizeDisk) -> Any:
        guests.files.here(request.vmid)

        async def work(task: Any) -> None:
            await guests.settings.resize(request.vmid, request.disk, request.size, task.user, request.digest)

        return {"upid": guests.tasks.start("resize", str(request.vmid), request.user, work)}

    async def disc_changes(request: ask.CloudInitChanges) -> Any:
        return cloud_init.changes(guests.files, request.vmid)

    async def disc_document(request: ask.CloudInitDocument) -> Any:
        return await cloud_init.document(guests.files, guests.disks, request.vmid, request.part)

    async def renew_disc(request: ask.RenewCloudInit) -> Any:
        await cloud_init.renew(guests.files, guests.disks, request.vmid, request.user)

    async def unlock(request: ask.UnlockGuest) -> Any:
        if guests.tasks.is_held(request.vmid):
            holder = next(iter(guests.tasks.holders(request.vmid)), "its volumes are made or copied")
            raise Conflict(f"VM {request.vmid} is being worked on, and its lock is held: {holder}")
        return {"lock": await guests.files.change(request.vmid, release, request.user)}

    async def move(request: ask.MoveDisk) -> Any:
        moves = guests.disk_moves
        if request.other is not None:
            upid = moves.to_guest(
                request.vmid, request.disk, request.other, request.other_disk, request.user, request.digest
            )
        else:
            upid = moves.to_storage(
                request.vmid, request.disk, request.storage, request.format, request.user, request.delete,
                request.digest,
            )  # fmt: skip
        return {"upid": upid}

    async def import_disk(request: ask.ImportDisk) -> Any:
        upid = guests.disk_moves.from_file(request.vmid, request.path, request.storage, request.format, request.user)
        return {"upid": upid}

    async def feature(request: ask.GuestFeature) -> Any:
        config = guests.files.here(request.vmid).config
        return {"has": snapshots.has_feature(config, request.feature, request.snapshot), "nodes": [guests.files.node]}

    async def told(request: ask.AskAgent) -> Any:
        return await guests.agent.ask(request.vmid, request.command)

    async def press(request: ask.SendKey) -> Any:
        await guests.agent.press(request.vmid, request.key.reveal())

    async def start_all(request: ask.StartGuests) -> Any:
        return {"upid": guests.together.start(request.vmids, request.user, request.force)}

    async def end_all(request: ask.EndGuests) -> Any:
        return {"upid": guests.together.end(request.vmids, request.user, request.timeout_s, request.force)}

    async def start(request: ask.StartGuest) -> Any:
        return {"upid": guests.power.start(request.vmid, request.user)}

    async def end(request: ask.EndGuest) -> Any:
        machines, guest_id, user = guests.power, request.vmid, request.user
        begun = {
            "stop": lambda: machines.stop(guest_id, user, skip_lock=request.ignores_lock),
            "shutdown": lambda: machines.shut_down(
                guest_id, user, request.timeout_s, request.force, skip_lock=request.ignores_lock
            ),
            "reboot": lambda: machines.reboot(guest_id, user, request.timeout_s),
            "reset": lambda: machines.reset(guest_id, user),
        }
        return {"upid": begun[request.how]()}

    async def suspend(request: ask.SuspendGuest) -> Any:
        if request.to_disk:
            return {"upid": guests.power.hibernate(request.vmid, request.user, request.storage)}
        return {"upid": guests.power.pause(request.vmid, request.user)}

    async def resume(request: ask.ResumeGuest) -> Any:
        return {"upid": guests.power.resume(request.vmid, request.user)}

    table: dict[type[Request], Handler] = {
        ask.Guests: listed, ask.GuestConfig: config, ask.GuestSnapshots: kept, ask.NextGuestId: next_id,
        ask.GuestUsage: usage, ask.GuestInventory: list_inventory,
        ask.CreateGuest: create, ask.ChangeGuest: change, ask.DestroyGuest: destroy, ask.CloneGuest: clone,
        ask.MakeTemplate: template, ask.TakeSnapshot: take, ask.DeleteSnapshot: forget, ask.RollBack: roll_back,
        ask.DescribeSnapshot: describe, ask.StartGuest: start, ask.EndGuest: end, ask.SuspendGuest: suspend,
        ask.ResumeGuest: resume, ask.ResizeDisk: resize, ask.UnlockGuest: unlock, ask.ImportDisk: import_disk,
        ask.MoveDisk: move, ask.GuestFeature: feature, ask.AskAgent: told, ask.SendKey: press,
        ask.DeletedGuests: deleted, ask.RestoreGuest: restore, ask.PurgeGuest: purge,
        ask.StartGuests: start_all, ask.EndGuests: end_all,
        ask.CloudInitChanges: disc_changes, ask.CloudInitDocument: disc_document, ask.RenewCloudInit: renew_disc,
    }  # fmt: skip
    table = {kind: sparing_adopted(guests.files, handler) for kind, handler in by_kind(node, table).items()}

    async def destroy_and_forget(request: ask.DestroyGuest, destroying: Handler = table[ask.DestroyGuest]) -> Any:
        begun = await destroying(request)
        await node.jobs.forget(request.vmid, request.user, purge=request.purge)
        return begun

    async def end_and_skip(request: ask.EndGuest, ending: Handler = table[ask.EndGuest]) -> Any:
        """Also when the request is refused because the guest is still waiting to be started at boot."""
        if request.how in ("stop", "shutdown"):
            guests.boot.skip(request.vmid)
        return await ending(request)

    return table | {ask.DestroyGuest: destroy_and_forget, ask.EndGuest: end_and_skip}


def _masked(values: Values) -> Values:
    return {key: cloud_init.MASK if key == cloud_init.PASSWORD else value for key, value in values.items()}
