"""Whatever happens to the hardware and the configs, no disk of the host is hidden or dismantled.

The model knows whose each disk is. It reads the result from the text of the rules, as udev would.
"""

import os
import random
import re
from dataclasses import dataclass

import pytest

from cluster.host_disks.isolation import rules
from cluster.host_disks.isolation.host import Wanted
from cluster.host_disks.isolation.host_use import Pools
from tests.host_disks.block_devices import Host

SEEDS, STEPS = int(os.environ.get("QUIRE_TEST_DISK_HISTORIES", "4")), 30
NEEDED = ("root", "fstab", "crypttab", "unit", "pv", "group", "thin", "mirror", "zfs", "osd")
FREE = ("free1", "free2", "free3", "free4")  # the host's, until a VM opens one
CLONES = FREE[:2]  # they have the UUID of the root disk
VMS, NAMES = (100, 101), [f"sd{letter}" for letter in "abcdefghijklmn"]
FSTAB = "/dev/system/root / ext4\nUUID=fstab /srv ext4\nUUID=inside /var/mail ext4\n"
POOLS = Pools(frozenset({("thin", "data")}), frozenset({"tank"}))


@dataclass
class Disk:
    role: str
    serial: str
    name: str = ""  # empty while it is unplugged
    port: int = 0
    sequence: int = 0
    is_active: bool = False
    is_hidden: bool = False

    @property
    def links(self):
        return [f"disk/by-path/pci-{self.port}", *([f"disk/by-id/ata-{self.serial}"] if self.serial else [])]


class Server:
    def __init__(self, root, seed):
        self.host, self.random, self.history = Host(root), random.Random(seed), []
        self.disks = [Disk(role, self.random.choice([role] * 4 + [""])) for role in (*NEEDED, *FREE)]
        self.disks[-1].serial = self.disks[0].serial  # the root disk has a twin
        self.configs, self.running, self.given = {each: set() for each in VMS}, {}, {}
        self.host.write("etc/fstab", FSTAB)
        self.host.write("etc/crypttab", "secret UUID=crypttab none luks\n")
        self.host.write("etc/systemd/system/mnt.mount", "What=/dev/disk/by-uuid/unit\n")
        self.host.write("var/lib/ceph/osd/ceph-0/type", "")
        self.reboot()

    def present(self):
        return [each for each in self.disks if each.name]

    def at(self, path):
        return next((each for each in self.present() if path[5:] in (each.name, *each.links)), None)

    def plug_in(self, disk):
        disk.name = self.random.choice([each for each in NAMES if not self.at(f"/dev/{each}")])
        disk.port = self.random.choice(sorted(set(range(len(NAMES))) - {each.port for each in self.present()} | {99}))
        self.sequence = disk.sequence = self.sequence + 1

    def reboot(self):
        self.host.reboot()
        self.running, self.sequence = {}, 0
        for disk in self.disks:
            disk.name, disk.is_active = "", self.random.random() < 0.5
        for disk in self.random.sample(self.disks, len(self.disks)):
            self.plug_in(disk)
        self.given = {key: disk for key, disk in self.given.items() if self.is_unique(disk)}

    def is_unique(self, disk):
        return disk.serial and [each.serial for each in self.disks].count(disk.serial) == 1

    def replug(self):
        held = [each for own in self.running.values() for each in own]
        disk = self.random.choice([each for each in self.disks[1:-1] if each not in held])
        if disk.name:
            disk.name = ""
            self.given = {key: each for key, each in self.given.items() if each is not disk or self.is_unique(disk)}
        else:
            self.plug_in(disk)

    def toggle_use(self):
        for disk in self.random.sample(self.disks, 4):
            disk.is_active = not disk.is_active

    def attach(self):
        for disk in self.random.sample(self.present(), 3):
            path = f"/dev/{self.random.choice([disk.name, *disk.links])}"
            self.configs[vm := self.random.choice(VMS)].add(path)
            if vm in self.running:
                self.open(vm, path)

    def detach(self):
        if paths := sorted(self.configs[vm := self.random.choice(VMS)]):
            self.configs[vm].remove(path := self.random.choice(paths))
            self.given.pop((vm, path), None)

    def open(self, vm, path):
        if disk := self.at(path):
            self.running[vm].append(disk)
            self.given[vm, path] = disk

    def start_or_stop(self):
        if self.running.pop(vm := self.random.choice(VMS), None) is None:
            self.running[vm] = []
            for path in sorted(self.configs[vm]):
                self.open(vm, path)
            return vm
        return None

    def render(self):
        """The first disk with a link wins it, as in `at`."""
        host, mounts = self.host, []
        host.clear("proc/spl")
        for disk in reversed(self.present()):
            host.add(disk.name, *disk.links, hidden=disk.is_hidden, files={"diskseq": str(disk.sequence)})
        for disk in self.present():
            if disk.role in NEEDED:
                mounts += self.render_content(disk, f"{disk.name}1")
            elif disk.role in CLONES:
                host.add(f"{disk.name}1", disk=disk.name, ID_FS_TYPE="ext4", ID_FS_UUID="root")
        host.mount(*mounts)
        for vm in VMS:
            host.run_vm(vm, *(each.name for each in self.running.get(vm, ())))

    def render_content(self, disk, name):
        host, role = self.host, disk.role
        signature = {"crypttab": "crypto_LUKS", "mirror": "linux_raid_member", "zfs": "zfs_member"}.get(role, "ext4")
        group = {"root": "system", "pv": "system", "group": "mail", "thin": "thin", "osd": "ceph-1"}.get(role)
        content = {"ID_FS_TYPE": "LVM2_member" if group else signature, "ID_FS_UUID": role, "ID_FS_LABEL": "tank"}
        host.add(name, f"disk/by-uuid/{role}", disk=disk.name, **content)
        if group:
            host.join_group(name, group, tags="ceph.osd_id=0" * (role == "osd"))
        if role == "root":
            host.add(f"{disk.name}2", disk=disk.name, ID_FS_TYPE="linux_raid_member", ID_FS_UUID="mirror")
            host.add_volume("dm-0", "root", group=group, on=[name])
            return [("dm-0", "/")]
        if disk.is_active and role == "mirror":
            host.add("md0", on=[name, f"{self.disks[0].name}2"])
        elif disk.is_active and role in ("group", "thin", "osd"):
            links = ["disk/by-uuid/inside"] * (role == "group")
            host.add_volume(f"dm-{NEEDED.index(role)}", "data_tdata", *links, group=group, on=[name])
        return [(name, "/srv")] if disk.is_active and role == "fstab" else []

    def run_udev(self):
        """Returns the roles of the hidden disks."""
        text = self.host.rules([rules.BEFORE_ASSEMBLY, rules.UNTIL_REBOOT])
        hiding = [re.findall(r'(\S+)=="(.*?)"', each) for each in re.findall(r'(.*)QUIRE_PASSED\}="1"', text)]
        for disk in self.disks:
            facts = {("KERNEL", disk.name), ("ATTRS{diskseq}", str(disk.sequence))}
            facts |= {("SYMLINK", each) for each in disk.links}
            disk.is_hidden = bool(disk.name) and any(facts.issuperset(each) for each in hiding)
        return {each.role for each in self.disks if each.is_hidden}

    def of_guests(self):
        return {each.role for each in self.given.values() if each.name and each.role in FREE}

    def step(self):
        actions = (self.reboot, self.replug, self.toggle_use, self.attach, self.detach, self.start_or_stop)
        (action,) = self.random.choices(actions, weights=(2, 2, 1, 3, 1, 4))
        self.history.append(action.__name__)
        starting = action() or 0
        assert self.run_udev().isdisjoint(NEEDED), self.history
        if action == self.reboot:  # the initramfs, and udev before the daemon
            assert self.run_udev() == self.of_guests(), self.history
        self.render()
        attached = frozenset((vm, path) for vm, paths in self.configs.items() for path in paths)
        result = self.host.isolation.apply(Wanted(attached, pools=POOLS), starting)
        assert result.stopped == [], self.history
        assert self.run_udev() == self.of_guests(), self.history


@pytest.mark.parametrize("seed", range(SEEDS))
def test_exactly_the_disks_that_vms_got_and_the_host_does_not_need_are_hidden(tmp_path, seed):
    server = Server(tmp_path, seed)
    for _ in range(STEPS):
        server.step()
