"""A host's block devices as sysfs and udev's database show them, below a directory."""

from cluster.errors import Unavailable
from cluster.host_disks.isolation import rules
from cluster.host_disks.isolation.host import Isolation
from cluster.host_disks.isolation.plan import Wanted


class Host:
    """It records the commands. Those that contain `failing` fail."""

    def __init__(self, root):
        self.root, self.commands, self.failing, self._numbers = root, [], None, {}
        for each in ("etc/udev/rules.d", "sys/class/block", "dev"):
            (root / each).mkdir(parents=True)
        self.isolation = Isolation("alpha", root, root / "guest-disks.json", self._run)

    def _run(self, *command):
        if self.failing in command:
            raise Unavailable("It is busy.")
        self.commands.append(" ".join(command).replace(f"{self.root}/sys/class/block/", ""))

    def write(self, path, text):
        (file := self.root / path).parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file

    def add(self, name, *links, disk="", bus="", on=(), hidden=False, files=None, **properties):
        """Adding a name again replaces its links and properties."""
        number = self._numbers.setdefault(name, f"8:{len(self._numbers)}")
        directory = f"sys/block/{bus}/{disk}/{name}"
        own = {"dev": number, **({"partition": "1"} if disk else {}), **{f"slaves/{each}": "" for each in on}}
        for file, text in (own | (files or {})).items():
            self.write(f"{directory}/{file}", text)
        (link := self.root / "sys/class/block" / name).unlink(missing_ok=True)
        link.symlink_to(self.root / directory)
        for each in on:
            self.write(f"sys/class/block/{each}/holders/{name}", "")
        lines = [*(f"S:{each}" for each in links), *(f"E:{key}={value}" for key, value in properties.items())]
        self.write(f"run/udev/data/b{number}", "\n".join(lines + ["E:QUIRE_GUEST_DISK=1"] * hidden))

    def add_volume(self, name, volume, group="pve", uuid="LVM-x", **more):
        files = {"dm/name": f"{group}-{volume}"}
        self.add(name, f"{group}/{volume}", DM_LV_NAME=volume, DM_VG_NAME=group, DM_UUID=uuid, files=files, **more)

    def mount(self, name="", place=""):
        """Replaces the only mount."""
        self.write("proc/self/mountinfo", name and f"1 1 {self._numbers[name]} / {place} rw - ext4 /dev/{name} rw\n")

    def apply(self, *paths, containers=(), pools=(), opening=()):
        self.commands.clear()
        return self.isolation.apply(Wanted(frozenset(paths), frozenset(containers), frozenset(pools)), opening)

    def triggered(self):
        return sorted(name for each in self.commands if "trigger" in each for name in each.split()[4:])

    def stopped(self):
        return [each for each in self.commands if not each.startswith("udevadm")]

    def rules(self):
        files = (self.root / "etc/udev/rules.d" / each for each in (rules.BEFORE_PROBE, rules.BEFORE_ASSEMBLY))
        return "".join(each.read_text() for each in files if each.exists())
