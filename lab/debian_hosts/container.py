"""A release's file tree booted by systemd-nspawn: its real network managers at full speed, on this machine's kernel.

There is no udev, and there are bonds and VLANs only if this kernel has them. The caller's network namespace must be a
private one with the `switch`.
"""

from __future__ import annotations

import os
import shlex
import signal
import subprocess
import uuid
from collections.abc import Mapping
from pathlib import Path

from lab.kernel import LabError, ip, until

BOOT_S, COMMAND_S = 300, 300
# Disables every service, so that a test starts only those that it needs.
_PREPARE = """
rm -rf etc/systemd/system/*.wants etc/systemd/system/dbus-org.*
for unit in systemd-hwdb-update ldconfig systemd-journal-catalog-update console-getty systemd-logind systemd-sysusers
do ln -sf /dev/null etc/systemd/system/$unit.service; done
systemd-id128 new >etc/machine-id
: >etc/resolv.conf
printf 'source /etc/network/interfaces.d/*\\nauto lo\\niface lo inet loopback\\n' >etc/network/interfaces
"""
_START = """
for cgroup in $CGROUPS; do echo $$ >"$cgroup/cgroup.procs"; done
mount -t tmpfs run /run
mount -t overlay -o "lowerdir=$0,upperdir=upper,workdir=work" overlay root
[ -e upper/etc ] || (cd root && eval "$PREPARE")
exec systemd-nspawn --quiet --boot --directory=root --register=no --keep-unit --link-journal=no --resolv-conf=off \\
    --timezone=off --console=pipe "$@"
"""


class Container:
    """`nics` NICs, eth0 and so on, are plugged into `lan`. `binds` maps paths inside to read-only ones outside."""

    def __init__(self, tree: Path, folder: Path, binds: Mapping[str, Path], nics: int = 1) -> None:
        self.tree, self.folder, self.binds = tree, folder, binds
        self.cables = [f"cable{number}" for number in range(nics)]
        self._nspawn: subprocess.Popen[bytes] | None = None
        self._cgroups = [own / f"quire-lab-{uuid.uuid4().hex}" for own in _own_cgroups()]
        self._init = 0
        for name in ("root", "upper", "work"):
            (folder / name).mkdir(parents=True, exist_ok=True)

    def power_on(self) -> None:
        for cgroup in self._cgroups:
            cgroup.mkdir()
        options = ["--machine=host", *(f"--bind-ro={outside}:{inside}" for inside, outside in self.binds.items())]
        options += [f"--network-veth-extra={cable}:eth{number}" for number, cable in enumerate(self.cables)]
        variables = {"CGROUPS": " ".join(map(str, self._cgroups)), "PREPARE": _PREPARE}
        with (self.folder / "console.log").open("ab") as console:
            self._nspawn = subprocess.Popen(
                ["unshare", "--mount", "sh", "-ec", _START, str(self.tree), *options],
                cwd=self.folder,
                env={"PATH": os.environ["PATH"], "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY": "1", **variables},
                stdin=subprocess.DEVNULL,
                stdout=console,
                stderr=console,
            )
        until(self._find_init, BOOT_S, "the container did not boot", 0.1)
        for cable in self.cables:
            ip("link", "set", cable, "master", "lan", "up")

    def power_off(self) -> None:
        """Kill every process. The files stay, except those in /run."""
        if self._nspawn is None:
            return
        if self._nspawn.poll() is None:
            os.kill(self._init or self._nspawn.pid, signal.SIGKILL)
        self._nspawn.wait(BOOT_S)
        self._nspawn, self._init = None, 0
        for cable in self.cables:
            ip("link", "delete", cable, check=False)  # the kernel may have been faster
        for cgroup in self._cgroups:
            for folder, _, _ in os.walk(cgroup, topdown=False):
                Path(folder).rmdir()

    def reboot(self) -> None:
        self.power_off()
        self.power_on()

    def wait_until_booted(self) -> str:
        """Return systemd's state once the boot has ended: `running` or `degraded`."""
        return self.run("systemctl", "is-system-running", "--wait", check=False).strip()

    def run(self, *words: str, stdin: bytes = b"", check: bool = True, timeout_s: float = COMMAND_S) -> str:
        """Run a command as root and return its standard output."""
        command = ["nsenter", f"--target={self._init}", "--all", *words]
        environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LANG": "C.UTF-8"}
        done = subprocess.run(
            command, input=stdin, env=environment, capture_output=True, timeout=timeout_s, check=False
        )
        if check and done.returncode:
            output = (done.stdout + done.stderr).decode(errors="replace")[-4000:]
            raise LabError(f"{shlex.join(words)} failed with status {done.returncode}: {output}")
        return done.stdout.decode(errors="replace")

    def shell(self, script: str, check: bool = True) -> str:
        return self.run("sh", "-ec", script, check=check)

    def write(self, path: str, content: bytes | str) -> None:
        data = content.encode() if isinstance(content, str) else content
        self.run("sh", "-ec", 'mkdir -p "${0%/*}"; cat >"$0"', path, stdin=data)

    def _find_init(self) -> bool:
        assert self._nspawn is not None
        if self._nspawn.poll() is not None:
            raise LabError(f"systemd-nspawn failed: {(self.folder / 'console.log').read_text()[-2000:]}")
        for child in subprocess.run(
            ["pgrep", "--parent", str(self._nspawn.pid), "--exact", "systemd"], capture_output=True, check=False
        ).stdout.split():
            self._init = int(child)
        return bool(self._init) and Path(f"/proc/{self._init}/root/run/systemd/private").exists()


def _own_cgroups() -> list[Path]:
    """This process's cgroups in the hierarchies that systemd uses."""
    root = Path("/sys/fs/cgroup")
    paths = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    if (root / "cgroup.procs").exists():
        return [root / paths[""].lstrip("/")]
    return [root / "unified" / paths[""].lstrip("/"), root / "systemd" / paths["name=systemd"].lstrip("/")]
