"""A plain Debian of its own, with its own systemd, to install packages on: a folder, booted by systemd-nspawn.

It and the test see each other over a link of two ends; the host's end is as a new machine's until `connect`.
"""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import psutil

from demo.visitor import Visited, eventually
from tests.leaks import KEPT
from tests.places import on_the_machines_network
from tests.waiting import DEADLINE_S

NAME, PASSWORD = "alpha", "correct horse"
ADDRESS, OUTSIDE = "192.0.2.11", "192.0.2.1"  # of the host, and of the test
PATH = "PATH=/usr/sbin:/usr/bin:/sbin:/bin"
# What the package asks for, which a host that reaches no mirror must have already.
PACKAGES = "systemd-sysv,dbus,iproute2,python3,corosync,corosync-qdevice,libnss3-tools,fuse3,nftables,netbase,gpgv"
MAKE_S, BOOT_S, COMMAND_S = 600, 120.0, 180.0


def begin_to_make(folder: Path, release: str = "bookworm") -> subprocess.Popen[bytes]:
    """Debian with those packages, in some tens of seconds; `finish` goes on from there."""
    options = [
        "--variant=minbase", f"--include={PACKAGES}", "--dpkgopt=force-unsafe-io", '--aptopt=Acquire::Languages "none"',
        "--dpkgopt=path-exclude=/usr/share/doc/*", "--dpkgopt=path-exclude=/usr/share/locale/*",
    ]  # fmt: skip
    alone = ("unshare", "--mount", "timeout", str(MAKE_S))  # what it mounts is gone with it, however it ends
    return subprocess.Popen(on_the_machines_network(*alone, "mmdebstrap", "--quiet", *options, release, str(folder)))


UP = ("starting", "running", "degraded")  # a service that waits for the network holds the first for as long
APART = {
    "/proc", "/sys", "/dev", "/run", "/tmp", "/root",
    "/var/tmp", "/var/log", "/var/cache", "/var/lib/dpkg", "/var/lib/systemd",
}  # fmt: skip


class DebianHost:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.visited = Visited(
            NAME, f"https://{ADDRESS}:8006", "/var/lib/quire/control.sock", [], 0, [], "root@pam", PASSWORD
        )
        self._container: subprocess.Popen[bytes] | None = None

    def finish(self) -> None:
        """As Debian's installer leaves a host: its name stands for an address of its own that nobody else reaches."""
        (self.folder / "etc/hostname").write_text(f"{NAME}\n")
        (self.folder / "etc/hosts").write_text(f"127.0.0.1 localhost\n127.0.1.1 {NAME}\n")
        chpasswd = ["chroot", str(self.folder), "chpasswd"]
        subprocess.run(chpasswd, input=f"root:{PASSWORD}\n", text=True, check=True, timeout=30)

    # --- power --------------------------------------------------------------------------------------------------------

    def boot(self) -> None:
        with open(self.folder.with_suffix(".log"), "ab") as log:
            self._container = subprocess.Popen(
                [
                    "systemd-nspawn", "--quiet", "--directory", str(self.folder), f"--machine={NAME}", "--boot",
                    "--register=no", "--keep-unit", "--network-veth", "--bind=/dev/fuse", "--console=read-only",
                    "--capability=CAP_SYS_NICE,CAP_IPC_LOCK,CAP_SYS_RESOURCE",
                ],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                env=os.environ | KEPT | {"SYSTEMD_NSPAWN_UNIFIED_HIERARCHY": "1"},
            )  # fmt: skip
        eventually("the host's systemd runs", self._is_up, BOOT_S)

    def _is_up(self) -> bool:
        assert self._container is not None and self._container.poll() is None, "the host ended"
        inside = psutil.Process(self._container.pid).children()
        if not inside:
            return False
        self.visited.enter = ["nsenter", "--target", str(inside[0].pid), "--all", "--wdns=/", "env", PATH]
        return self.visited.command("systemctl", "is-system-running").stdout.strip() in UP

    def cut_power(self) -> None:
        """Every process ends at once; what was written and not yet asked to be kept may be lost."""
        if self._container is None:
            return
        inside = psutil.Process(self._container.pid).children() if self._container.poll() is None else []
        for process in (*inside, self._container):
            process.kill()
        self._container.wait(20)
        psutil.wait_procs(inside, 20)
        self._container = None
        eventually(
            "the link is gone", lambda: f"ve-{NAME}" not in Path("/proc/thread-self/net/dev").read_text(), DEADLINE_S
        )

    def connect(self) -> None:
        subprocess.run(["ip", "address", "replace", f"{OUTSIDE}/24", "dev", f"ve-{NAME}"], check=True, timeout=10)
        subprocess.run(["ip", "link", "set", f"ve-{NAME}", "up"], check=True, timeout=10)
        self.run("ip", "address", "add", f"{ADDRESS}/24", "dev", "host0")
        self.run("ip", "link", "set", "host0", "up")
        self.run("ip", "route", "add", "default", "via", OUTSIDE)

    # --- use ----------------------------------------------------------------------------------------------------------

    def run(self, *words: str) -> str:
        """What it printed; it has to succeed."""
        done = self.visited.command(*words, timeout_s=COMMAND_S)
        assert done.returncode == 0, f"{words} ended with {done.returncode}: {done.stdout}{done.stderr}"
        return done.stdout

    def install(self, package: Path) -> str:
        (self.folder / "root" / package.name).write_bytes(package.read_bytes())
        return self.run("dpkg", "--install", f"/root/{package.name}")

    def state(self, unit: str, what: str = "ActiveState") -> str:
        return self.run("systemctl", "show", "--value", f"--property={what}", unit).strip()

    def files(self) -> set[str]:
        """All but what every running system writes."""
        found = set()
        for at, folders, names in os.walk(self.folder):
            inside = at.removeprefix(str(self.folder))
            folders[:] = [name for name in folders if f"{inside}/{name}" not in APART]
            found |= {f"{inside}/{name}" for name in (*folders, *names)}
        return found
