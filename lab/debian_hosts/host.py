"""One Debian host: its power, its network cable, and commands over SSH."""

from __future__ import annotations

import contextlib
import shlex
import shutil
import struct
import subprocess
import threading
import uuid
from collections.abc import Iterator
from pathlib import Path

from lab.debian_hosts import qemu, switch
from lab.debian_hosts.image import Image
from lab.kernel import LabError, until

PASSWORD = "host-password"  # root's, set by disk.sh
TEMPLATE = "local:vztmpl/debian-13.tar.zst"
# Real seconds. They only end a run that hangs, so they allow for a busy machine.
BOOT_S, COMMAND_S = 2400, 1800


class Host:
    def __init__(self, image: Image, folder: Path, name: str, number: int) -> None:
        self.image, self.folder, self.name, self.number = image, folder, name, number
        self.address = switch.address("lan", number)
        self.devices: list[str] = []  # more QEMU options, from the next start or restore on
        self.realtime = False  # from the next boot on; see `qemu.command`
        self._qemu: qemu.Qemu | None = None
        self._master: subprocess.Popen[bytes] | None = None
        self._master_lock = threading.Lock()
        self._control = f"/tmp/quire-ssh-{uuid.uuid4().hex}"  # `folder` may be too long for a socket
        folder.mkdir(parents=True, exist_ok=True)

    # --- power --------------------------------------------------------------------------------------------------------

    @property
    def qemu(self) -> qemu.Qemu:
        if self._qemu is None:
            raise LabError(f"{self.name} is powered off")
        return self._qemu

    def load(self, saved: Path | None = None) -> None:
        """Start QEMU paused, on a new copy of the image or of a saved state."""
        base, kind = (saved / f"{self.name}.qcow2", "qcow2") if saved else (self.image.folder / "disk.raw", "raw")
        create = ["qemu-img", "create", "-q", "-f", "qcow2", "-F", kind, "-b", base, self.folder / "disk.qcow2"]
        subprocess.run(list(map(str, create)), check=True, timeout=60)
        self._start(saved / f"{self.name}.memory" if saved else None)

    def _start(self, memory: Path | None = None) -> None:
        command = qemu.command(self.image.folder, self.folder, self.name, self.number, self.realtime)
        self._qemu = qemu.Qemu([*command, *self.devices], memory)
        for network in switch.NETWORKS:
            switch.plug(network, self.number)

    def pause(self) -> None:
        self.qemu.execute("stop")

    def resume(self) -> None:
        self.qemu.execute("cont")

    def save(self, saved: Path) -> None:
        """Move the memory and disk of the paused host into `saved`."""
        self.qemu.save(saved / f"{self.name}.memory")
        self.power_off()
        shutil.move(self.folder / "disk.qcow2", saved / f"{self.name}.qcow2")

    def power_off(self) -> None:
        """Cut the power. Whatever the host's kernel had not written is lost."""
        self.disconnect()
        if self._qemu:
            self._qemu.quit()
            self._qemu = None

    def power_on(self) -> None:
        self._start()
        self.resume()

    def is_on(self) -> bool:
        return self._qemu is not None and self._qemu.is_running()

    def reboot(self) -> None:
        """Run `systemctl reboot`, and return when the shutdown has ended. `wait_until_booted` waits for the rest."""
        resets = self.qemu.events().count("RESET")
        self.run("systemctl", "reboot", "--no-block", check=False)
        until(lambda: self.qemu.events().count("RESET") > resets, BOOT_S, f"{self.name} did not shut down", 0.5)
        self.disconnect()

    def wait_until_booted(self) -> str:
        """Return systemd's state once the boot has ended: `running` or `degraded`."""
        self.shell("until [ -S /run/systemd/private ]; do sleep 1; done")
        return self.run("systemctl", "is-system-running", "--wait", check=False, timeout_s=BOOT_S).strip()

    def console(self) -> str:
        return (self.folder / "console.log").read_text(errors="replace")

    def check_kernel(self) -> None:
        """A host that has panicked would otherwise only look slow."""
        if "end Kernel panic" in (console := self.console()[-3000:]):
            raise LabError(f"the kernel of {self.name} panicked: {console}")

    def add_disk(self, serial: str, size: int = 4 << 30) -> str:
        """Hotplug an empty disk, which lasts until the host is powered off. Returns its stable path."""
        with open(file := self.folder / f"{serial}.raw", "wb") as image:
            image.truncate(size)
        backend = {"driver": "file", "filename": str(file), "cache": {"no-flush": True}, "discard": "unmap"}
        self.qemu.execute("blockdev-add", {"node-name": serial, **backend})
        device = {"driver": "virtio-blk-pci", "id": f"disk-{serial}", "drive": serial, "serial": serial}
        self.qemu.execute("device_add", device)
        self.shell(f"until [ -e /dev/disk/by-id/virtio-{serial} ]; do sleep 0.5; done; udevadm settle")
        return f"/dev/disk/by-id/virtio-{serial}"

    # --- network ------------------------------------------------------------------------------------------------------

    def cut_off(self) -> None:
        switch.unplug("lan", self.number)

    def reconnect(self) -> None:
        switch.plug("lan", self.number)

    @contextlib.contextmanager
    def capture(self) -> Iterator[Path]:
        """Record the frames on the host's cable, in both directions. `frames` reads the file at any time."""
        file = self.folder / "lan.pcap"
        self.qemu.execute("object-add", {"qom-type": "filter-dump", "id": "dump", "netdev": "lan", "file": str(file)})
        try:
            yield file
        finally:
            self.qemu.execute("object-del", {"id": "dump"})

    # --- commands -----------------------------------------------------------------------------------------------------

    def run(self, *words: str, stdin: bytes = b"", check: bool = True, timeout_s: float = COMMAND_S) -> str:
        """Run a command as root and return its standard output. This works even when the host is cut off."""
        done = subprocess.run(self.command(*words), input=stdin, capture_output=True, timeout=timeout_s, check=False)
        if check and done.returncode:
            output = (done.stdout + done.stderr).decode(errors="replace")[-4000:]
            raise LabError(f"{shlex.join(words)} failed on {self.name} with status {done.returncode}: {output}")
        return done.stdout.decode(errors="replace")

    def command(self, *words: str) -> list[str]:
        """The local command that runs this one on the host."""
        until(self._connect, BOOT_S, f"{self.name} does not answer on SSH", 2)
        return [*self._ssh(), shlex.join(words)]

    def shell(self, script: str, check: bool = True) -> str:
        return self.run("sh", "-ec", script, check=check)

    def write(self, path: str, content: bytes | str) -> None:
        data = content.encode() if isinstance(content, str) else content
        self.run("sh", "-ec", 'mkdir -p "${0%/*}"; cat >"$0"', path, stdin=data)

    def ssh_command(self) -> str:
        """For a person, in the test's network namespace."""
        return shlex.join(self._ssh())

    def disconnect(self) -> None:
        """Close the SSH connection, which a reset of the host leaves hanging. The next command opens a new one."""
        with self._master_lock:
            if self._master:
                self._master.terminate()
                self._master.wait(30)
                self._master = None
            Path(self._control).unlink(missing_ok=True)

    def _connect(self) -> bool:
        """All commands share one connection, because a key exchange takes an emulated host seconds."""
        if not self.is_on():
            raise LabError(f"{self.name} is powered off")
        self.check_kernel()
        with self._master_lock:
            if self._master is None or self._master.poll() is not None:
                command = self._ssh("-M", "-N")
                self._master = subprocess.Popen(command, stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            return Path(self._control).exists()

    def _ssh(self, *flags: str) -> list[str]:
        options = {
            "IdentityFile": self.image.folder / "key",
            "ControlPath": self._control,
            "BatchMode": "yes",
            "StrictHostKeyChecking": "no",
            "UserKnownHostsFile": "/dev/null",
            "LogLevel": "ERROR",
            "KexAlgorithms": "curve25519-sha256",
            "ServerAliveInterval": 30,  # a host that was reset answers with a TCP reset
            "ServerAliveCountMax": 60,
        }
        settings = [f"-o{name}={value}" for name, value in options.items()]
        return ["ssh", "-F", "none", *flags, *settings, f"root@{switch.address('service', self.number)}"]


def frames(capture: Path) -> Iterator[bytes]:
    """The Ethernet frames in a pcap file that QEMU wrote."""
    file_header, record = 24, struct.Struct("8xI4x")
    data, offset = capture.read_bytes(), file_header
    while offset + record.size <= len(data):
        (length,) = record.unpack_from(data, offset)
        offset += record.size + length
        if offset <= len(data):
            yield data[offset - length + qemu.capture_prefix() : offset]
