"""A host's block devices as sysfs and udev's database show them, below a directory."""

import json
import shutil

from cluster.errors import Unavailable
from cluster.host_disks.isolation import rules
from cluster.host_disks.isolation.host import Isolation, Wanted
from cluster.host_disks.isolation.host_use import Pools

VM = 100


class Host:
    """It records the commands. Those that contain `failing` fail."""

    def __init__(self, root):
        self.root, self.commands, self.failing, self._boots = root, [], None, 0
        self.isolation = Isolation("alpha", root, root / "guest-disks.json", root / "run/qemu-server", self._run)
        (root / "etc/udev/rules.d").mkdir(parents=True)
        self.reboot()

    def reboot(self):
        """Without any device."""
        self._boots += 1
        self.clear("run", "proc")
        self.write("proc/sys/kernel/random/boot_id", str(self._boots))

    def clear(self, *directories):
        """Removes all devices."""
        for each in ("sys", "dev", *directories):
            shutil.rmtree(self.root / each, ignore_errors=True)
        for each in ("sys/class/block", "dev"):
            (self.root / each).mkdir(parents=True)
        self._numbers, self.physical_volumes = {}, []

    def _run(self, *command):
        if self.failing in command:
            raise Unavailable("It is busy.")
        if command[0] == "pvs":
            return json.dumps({"report": [{"pv": self.physical_volumes}]})
        self.commands.append(" ".join(command).replace(f"{self.root}/sys/class/block/", ""))
        return ""

    def link(self, path, target):
        (link := self.root / path).parent.mkdir(parents=True, exist_ok=True)
        link.unlink(missing_ok=True)
        link.symlink_to(target)

    def write(self, path, text):
        (file := self.root / path).parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file

    def add(self, name, *links, disk="", on=(), hidden=False, files=None, **properties):
        """Adding a name again replaces its links and properties."""
        number = self._numbers.setdefault(name, f"8:{len(self._numbers)}")
        directory = f"sys/block/{disk}/{name}"
        own = {
            "dev": number,
            **({"partition": "1"} if disk else {"diskseq": number[2:]}),
            **{f"slaves/{each}": "" for each in on},
        }
        for file, text in (own | (files or {})).items():
            self.write(f"{directory}/{file}", text)
        self.link(f"sys/class/block/{name}", self.root / directory)
        for each in links:
            self.link(f"dev/{each}", self.root / "dev" / name)
        for each in on:
            self.write(f"sys/class/block/{each}/holders/{name}", "")
        lines = [*(f"S:{each}" for each in links), *(f"E:{key}={value}" for key, value in properties.items())]
        self.write(f"run/udev/data/b{number}", "\n".join(lines + ["E:QUIRE_GUEST_DISK=1"] * hidden))

    def add_volume(self, name, volume, *links, group="pve", uuid="LVM-x", **more):
        files = {"dm/name": f"{group}-{volume}"}
        self.add(
            name, f"{group}/{volume}", *links, DM_LV_NAME=volume, DM_VG_NAME=group, DM_UUID=uuid, files=files, **more
        )

    def join_group(self, name, group, uuid=None, tags=""):
        self.write("etc/lvm/lvm.conf", "")
        row = {"pv_name": f"/dev/{name}", "vg_uuid": uuid or group, "vg_name": group, "lv_tags": tags}
        self.physical_volumes.append(row)

    def mount(self, *mounts):
        """Replaces all mounts with these pairs of a name and a mount point."""
        lines = (f"1 1 {self._numbers[name]} / {place} rw - ext4 /dev/{name} rw\n" for name, place in mounts)
        self.write("proc/self/mountinfo", "".join(lines))

    def run_vm(self, guest_id, *names):
        """Its QEMU has these devices open."""
        self.write(f"run/qemu-server/{guest_id}.pid", str(guest_id))
        shutil.rmtree(self.root / f"proc/{guest_id}", ignore_errors=True)
        for number, name in enumerate(names):
            self.link(f"proc/{guest_id}/fd/{number}", f"/dev/{name}")

    def apply(self, *paths, containers=(), pools=(), zfs=(), starting=0):
        """A pass while VM 100 has these paths in its config."""
        self.commands.clear()
        attached, pools = frozenset((VM, each) for each in paths), Pools(frozenset(pools), frozenset(zfs))
        return self.isolation.apply(Wanted(attached, frozenset(), frozenset(containers), pools), starting)

    def start(self, *paths, **more):
        return self.apply(*paths, starting=VM, **more)

    def triggered(self):
        return sorted(name for each in self.commands if "trigger" in each for name in each.split()[4:])

    def stopped(self):
        return [each for each in self.commands if not each.startswith("udevadm")]

    def rules(self, files=(rules.BEFORE_PROBE, rules.BEFORE_ASSEMBLY)):
        """By default, those that outlast a reboot."""
        return "".join((self.root / each).read_text() for each in files if (self.root / each).exists())
