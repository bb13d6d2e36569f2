"""Every restricted setting gets the same verdict on every route, for every built-in role.

Each user administers the guests involved and has one built-in role on `/`. A request counts as admitted when it reaches
its first write or starts its task, so the test also shows that a refusal comes before any change.
"""

from dataclasses import dataclass
from unittest.mock import AsyncMock, patch

import pytest

from cluster.access.privileges import BUILT_IN
from cluster.control import guest_requests as guests
from cluster.control.backup_requests import RestoreBackup, RestoreDisk
from cluster.control.container_requests import CreateContainer
from cluster.errors import Forbidden
from cluster.guests import restrictions, schema
from cluster.guests.config import parse
from cluster.guests.keys import Kind, is_drive
from cluster.node.backup.restore_volumes import Backup
from cluster.replica.operations import Remove
from tests.node.guests.tenants import FOREIGN_DISK, TEMPLATE, TENANT, tenants

VM, CT = Kind.MACHINE, Kind.CONTAINER
ARCHIVE = "mine:backup/vzdump-qemu-100-2026_01_01-00_00_00.vma.zst"
BASE = {
    VM: "scsi0: mine:100/vm-100-disk-0.qcow2,size=4M\n",
    CT: "rootfs: mine:100/vm-100-disk-0.raw,size=8M\nunprivileged: 1\n",
}


def holders(*privileges):
    return {role for role, held in BUILT_IN.items() if held.intersection(privileges)}


NO_ROLE, HOST_ADMINS, STORAGE_ADMINS = set(), holders("Sys.Modify"), holders("Datastore.Allocate")
ALLOCATORS, READERS = holders("Datastore.AllocateSpace"), holders("Datastore.Audit", "Datastore.AllocateSpace")


@dataclass
class Case:
    """`inherited` are the routes that keep the setting for any user: docs/reference/guest-permissions.md."""

    kind: Kind
    key: str
    value: str
    roles: set
    inherited: tuple = ()
    pinned: bool = False


CLONE, COPY = ("clone",), ("clone", "rollback")
CASES = [
    Case(VM, "args", "-S", NO_ROLE, CLONE, pinned=True),
    Case(VM, "ivshmem", "size=1", NO_ROLE, CLONE, pinned=True),
    Case(VM, "hookscript", "mine:snippets/hook.sh", NO_ROLE, CLONE, pinned=True),
    Case(VM, "usb0", "host=1-1", NO_ROLE, pinned=True),
    Case(VM, "hostpci0", "0000:7f:00.0", NO_ROLE, pinned=True),
    Case(VM, "hostpci0", "mapping=card,romfile=card.rom", NO_ROLE, pinned=True),
    Case(VM, "serial0", "/dev/ttyS0", NO_ROLE, pinned=True),
    Case(VM, "parallel0", "/dev/parport0", NO_ROLE, pinned=True),
    Case(VM, "usb0", "mapping=stick", holders("Mapping.Use")),
    Case(VM, "hostpci0", "mapping=card", holders("Mapping.Use")),
    Case(VM, "virtiofs0", "share", holders("Mapping.Use")),
    Case(VM, "rng0", "/dev/hwrng", holders("Mapping.Use")),
    Case(VM, "affinity", "0", HOST_ADMINS, CLONE, pinned=True),
    Case(VM, "hugepages", "2", HOST_ADMINS, CLONE, pinned=True),
    Case(VM, "keephugepages", "1", HOST_ADMINS, CLONE, pinned=True),
    Case(VM, "startup", "order=1,up=600", HOST_ADMINS, COPY),
    Case(VM, "cicustom", "user=local:snippets/user.yaml", READERS, CLONE),
    Case(VM, "vmstatestorage", "local", ALLOCATORS, COPY),
    Case(VM, "ide2", "local:iso/a.iso,media=cdrom", READERS, COPY),
    Case(VM, "ide2", "cdrom,media=cdrom", holders("Sys.Console")),
    Case(VM, "ide2", "/srv/a.iso,media=cdrom", NO_ROLE),
    Case(VM, "scsi1", "/srv/a.raw", NO_ROLE),
    Case(VM, "scsi1", FOREIGN_DISK, STORAGE_ADMINS),
    Case(VM, "scsi1", "tank:vm-201-disk-1", STORAGE_ADMINS),
    Case(VM, "unused0", FOREIGN_DISK, STORAGE_ADMINS),
    Case(VM, "net0", "virtio=02:00:00:00:00:01,bridge=vmbr0", holders("SDN.Use")),
    Case(VM, "cores", "2", set(BUILT_IN)),
    Case(CT, "hookscript", "mine:snippets/hook.sh", NO_ROLE, CLONE, pinned=True),
    Case(CT, "features", "fuse=1", NO_ROLE, CLONE, pinned=True),
    Case(CT, "dev0", "/dev/null", NO_ROLE, pinned=True),
    Case(CT, "startup", "up=600", HOST_ADMINS, COPY),
    Case(CT, "mp0", "/srv,mp=/srv", NO_ROLE),
    Case(CT, "mp0", "tank:subvol-201-disk-2,mp=/srv", STORAGE_ADMINS),
    Case(CT, "unused0", FOREIGN_DISK, STORAGE_ADMINS),
    Case(CT, "net0", "name=eth0,bridge=vmbr0,hwaddr=02:00:00:00:00:01", holders("SDN.Use")),
    Case(CT, "features", "nesting=1", set(BUILT_IN)),
]


class Admitted(BaseException):
    """Ends a request in place of its first change."""


class Routes:
    def __init__(self, office):
        self.office, self.daemon = office, office.daemon

    async def store(self, kind, text):
        paths = {each: f"nodes/alpha/{each.folder}/100.conf" for each in Kind}
        await self.office.node.change(*(Remove(each, missing_ok=True) for each in paths.values()))
        await self.office.put(paths[kind], text)

    async def roles(self, request, backup=None, restores=lambda values: True):
        """The roles for which the request is admitted. A restore must also have planned the expected settings."""
        admitted, restorer, plans = set(), self.daemon.backups.restores, []
        plan = restorer._restore_volumes.plan

        def planning(*args, **kwargs):
            plans.append(plan(*args, **kwargs))
            return plans[-1]

        with (
            patch.object(self.daemon.guests.files.addresses, "commit", side_effect=Admitted),
            patch.object(self.daemon.tasks, "start", side_effect=Admitted),
            patch.object(restorer, "open", AsyncMock(return_value=backup)),
            patch.object(restorer._restore_volumes, "plan", planning),
        ):
            for role in BUILT_IN:
                request.user = f"{role}@pve"
                with pytest.raises((Admitted, Forbidden)) as raised:
                    await self.office.ask(request)
                if raised.type is Admitted and (not plans or restores(plans[-1].config.main)):
                    admitted.add(role)
        return admitted

    async def restore(self, kind, text, guest_id, values=None, restores=lambda values: True):
        request = RestoreBackup(ARCHIVE, kind.value, guest_id, values or {}, force=True)
        return await self.roles(request, backup_of(kind, text), restores)

    async def adding(self, case):
        kind, key, given = case.kind, case.key, {case.key: case.value}
        base, changed = BASE[kind], f"{BASE[kind]}{key}: {case.value}\n"
        is_disk = key.startswith(("scsi", "unused")) or case.value.startswith("tank:")
        await self.store(kind, f"{base}[before]\n{changed}")
        create = guests.CreateGuest(given, 101) if kind is VM else CreateContainer(TEMPLATE, given, 101, "mine")
        yield "create", await self.roles(create)
        yield "edit", await self.roles(guests.ChangeGuest(100, given))
        yield "edit in a task", await self.roles(guests.ChangeGuest(100, given, background=True))
        yield "rollback", await self.roles(guests.RollBack(100, "before"))
        for guest_id in (100, 101):
            if not is_drive(key):  # a restore takes no drives
                yield "restore with a value", await self.restore(kind, base, guest_id, given)
            if not is_disk:  # and replaces the disks in a backup with new ones
                yield "restore", await self.restore(kind, changed, guest_id, restores=lambda values: key in values)
        if not is_disk:  # see the test of copies
            yield "clone", await self.roles(guests.CloneGuest(100, 101, snapshot="before"))
            await self.store(kind, changed)
            yield "clone", await self.roles(guests.CloneGuest(100, 101))
        if not key.startswith(("unused", "net")):
            await self.store(kind, f"{changed}[{'PENDING' if kind is VM else 'pve:pending'}]\ndelete: {key}\n")
            yield "revert", await self.roles(guests.ChangeGuest(100, revert=[key]))

    async def removing(self, case):
        kind, key, base = case.kind, case.key, BASE[case.kind]
        await self.store(kind, f"{base}{key}: {case.value}\n[before]\n{base}")
        yield "edit", await self.roles(guests.ChangeGuest(100, delete=[key]))
        found, kept = self.daemon.guests.files.here(100), self.daemon.guests.admission.admit_rollback
        yield "rollback", {role for role in BUILT_IN if not kept(f"{role}@pve", found, "before", start=False)}
        yield "restore", await self.restore(kind, base, 100, restores=lambda values: key not in values)


def backup_of(kind, text):
    return Backup("mine", "", parse(text.encode(), kind), "", {"scsi0": 4 << 20}, 0)


@pytest.fixture
async def routes(tmp_path):
    async with tenants(tmp_path) as office:
        for role in BUILT_IN:
            await office.grant(f"{role}@pve", {"/": role} | TENANT)
        await office.machine(201)
        await office.put("sdn/access.conf", "restrict-bridges: 1\n")
        for file, name in (("usb", "stick"), ("pci", "card"), ("directory", "share")):
            await office.put(f"mapping/{file}.cfg", f"{name}\n")
        (office.local / "template/iso").mkdir(parents=True, exist_ok=True)
        (office.local / "template/iso/a.iso").touch()
        yield Routes(office)


def test_every_key_that_only_root_can_set_has_a_case():
    assert restrictions.ROOT_KEYS & schema.public(VM).keys() - {"lock"} <= {each.key for each in CASES}


async def test_a_setting_gets_the_same_verdict_on_every_route(routes):
    wrong = []
    for case in CASES:
        async for route, roles in routes.adding(case):
            if differing := roles ^ (set(BUILT_IN) if route in case.inherited else case.roles):
                wrong.append((case.key, case.value, route, sorted(differing)))
    assert not wrong


async def test_removing_a_setting_gets_the_same_verdict_on_every_route(routes):
    wrong = []
    for case in (each for each in CASES if not each.key.startswith(("scsi", "unused", "mp"))):
        async for route, roles in routes.removing(case):
            if differing := roles ^ (case.roles if case.pinned else set(BUILT_IN)):
                wrong.append((case.key, case.value, route, sorted(differing)))
    assert not wrong


@pytest.mark.parametrize("kind", Kind)
async def test_a_registered_tag_gets_the_same_verdict_on_every_route(routes, kind):
    await routes.office.node.write("datacenter.cfg", "registered-tags: prod\n")
    case = Case(kind, "tags", "prod", HOST_ADMINS, COPY)  # a rollback is admitted, and keeps the current tags
    async for route, roles in routes.adding(case):
        assert roles == (set(BUILT_IN) if route in case.inherited else case.roles), route
    async for route, roles in routes.removing(case):
        assert roles == case.roles, route


async def test_copying_a_disk_gets_the_same_verdict_on_every_route(routes):
    for source, expected in (("/srv/a.raw", NO_ROLE), (FOREIGN_DISK, STORAGE_ADMINS | holders("VM.Clone"))):
        await routes.store(VM, f"{BASE[VM]}scsi1: {source}\n")
        imported = {"scsi2": f"mine:0,import-from={source}"}
        requests = [
            guests.CreateGuest(imported, 101),
            guests.ChangeGuest(100, imported),
            guests.CloneGuest(100, 101, storage="mine"),
            *([guests.MoveDisk(100, "scsi1", "mine")] if source == FOREIGN_DISK else []),
        ]
        for request in requests:
            assert await routes.roles(request) == expected, request


@pytest.mark.parametrize("kind", Kind)
async def test_using_a_storage_gets_the_same_verdict_on_every_route(routes, kind):
    on_local, disk = BASE[kind].replace("mine:", "local:"), "scsi0" if kind is VM else "rootfs"
    new = {"scsi1": "local:0.01"} if kind is VM else {"mp0": "local:0.01,mp=/srv"}
    named = [
        guests.CreateGuest(new, 101) if kind is VM else CreateContainer(TEMPLATE, new, 101, "mine"),
        guests.ChangeGuest(100, new),
        guests.CloneGuest(100, 101, storage="local"),
        guests.MoveDisk(100, disk, "local"),
        RestoreBackup(ARCHIVE, kind.value, 101, storage="local"),
    ]
    implied = [
        guests.ResizeDisk(100, disk, "+1G"),
        guests.CloneGuest(100, 101),
        RestoreBackup(ARCHIVE, kind.value, 101),
    ]
    if kind is VM:
        named += [guests.SuspendGuest(100, True, "local")]
        implied += [guests.SuspendGuest(100, True), RestoreDisk(vmid=100, volume=ARCHIVE, disk=disk)]
    for text, requests in ((BASE[kind], named), (on_local, implied)):
        await routes.store(kind, text)
        for request in requests:
            assert await routes.roles(request, backup_of(kind, text)) == ALLOCATORS, request
