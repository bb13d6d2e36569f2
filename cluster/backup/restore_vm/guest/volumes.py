"""The volumes of each disk: its partitions, and the logical volumes of every volume group that it is part of."""

from __future__ import annotations

import contextlib

from cluster.backup.restore_vm.guest import raid, system
from cluster.backup.restore_vm.guest.mounts import Mounts, Unreadable
from cluster.backup.restore_vm.guest.system import Device, has, has_clones, run, without_clones

PHYSICAL_VOLUME = "LVM2_member"
# Extended partitions, the BIOS boot partition, and Microsoft's reserved partition.
WITHOUT_FILES = ("0x5", "0xf", "0x85", "21686148-6449-6e6f-744e-656564454649", "e3c9e316-0b5c-4db8-817d-f92df00215ae")


class Volumes:
    def __init__(self) -> None:
        self._disks, self._mounts = raid.assemble(system.disks()), Mounts()
        self._opened: dict[str, dict[str, Device]] = {}
        self._active: dict[str, str] = {}  # the devices of each active volume group

    def probe(self, disk: str) -> dict[str, Device]:
        """Tries to mount each volume, so that its warning is known."""
        for name in (volumes := self._of(disk)):
            with contextlib.suppress(Unreadable):
                self.mount(disk, name)
        return volumes

    def mount(self, disk: str, name: str) -> tuple[str, str]:
        """Returns the directory and the warning. Raises FileNotFoundError, Unreadable."""
        if (device := self._of(disk).get(name)) is None:
            raise FileNotFoundError
        return self._mounts.folder_of(device, [*self._of(disk).values(), *self._partitions()]), device.warning

    def _partitions(self) -> list[Device]:
        return [each for devices in self._disks.values() for each in devices.values()]

    def _of(self, disk: str) -> dict[str, Device]:
        if disk not in self._disks:
            raise Unreadable("damaged")
        if disk not in self._opened:
            groups = self._groups([*self._disks[disk].values()])
            used = ",".join(groups.values()).split(",")
            self._opened[disk] = {
                name: each
                for name, each in (self._disks[disk] | self._activate(groups)).items()
                if each.path not in used and _may_have_files(each)
            }
        return self._opened[disk]

    def _groups(self, own: list[Device]) -> dict[str, str]:
        """The volume groups on these devices, each with its other devices too, unless any device has a clone."""
        physical = {each.path: each for each in own if each.type == PHYSICAL_VOLUME}
        if not physical or not has("lvm"):
            for each in physical.values():
                each.warning = "needs-lvm2"
            return {}
        run("modprobe", "dm-mod")
        every = [each for each in (*own, *self._partitions()) if each.type == PHYSICAL_VOLUME]
        visible = without_clones(every)
        rows = [row for row in _report("pvs", ",".join(visible), "pv_name,vg_name,vg_uuid") if row[0] in visible]

        def devices_of(group_uuid: str) -> str:
            paths = {row[0] for row in rows if row[2] == group_uuid}
            uuids = {each.uuid for each in every if each.path in paths}
            if has_clones([each for each in every if each.uuid in uuids]):
                paths &= physical.keys()
            return ",".join(sorted(paths))

        return {name: devices_of(uuid) for path, name, uuid in rows if name and path in physical}

    def _activate(self, groups: dict[str, str]) -> dict[str, Device]:
        """Two disks can have different groups with one name. Only one of them is active at a time."""
        if any(self._active.get(name, devices) != devices for name, devices in groups.items()):
            self._mounts.clear()
            self._opened.clear()
            while self._active:
                run("lvm", "vgchange", "-an", "--devices", self._active.popitem()[1]).check_returncode()
        found = {}
        for name, devices in groups.items():
            if name not in self._active:
                options = ("--ignoreactivationskip", "--activationmode", "partial", "--poll", "n")
                run("lvm", "vgchange", "-ay", *options, "--devices", devices)
                self._active[name] = devices
            for path, layout, health in _report("lvs", devices, "lv_dm_path,lv_layout,lv_health_status"):
                if "pool" not in layout:
                    found[path.rpartition("/")[2]] = Device(path, "incomplete" if health == "partial" else "")
        return found


def _may_have_files(device: Device) -> bool:
    return device.type != "swap" if device.type else device.partition_type not in WITHOUT_FILES


def _report(command: str, devices: str, columns: str) -> list[list[str]]:
    listed = run("lvm", command, "--devices", devices, "--noheadings", "--separator", "|", "-o", columns).stdout
    return [line.strip().split("|") for line in listed.splitlines() if "|" in line]
