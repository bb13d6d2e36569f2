"""An empty server with firmware, disks and a serial console, which boots the installer image."""

import os
import re
import shutil
import sys
from pathlib import Path

from demo.visitor import ROOT
from lab.debian_hosts import qemu, switch
from lab.debian_hosts.host import BOOT_S, PASSWORD
from lab.debian_hosts.image import Image
from lab.kernel import until
from tests.hosts.node import Node
from tests.hosts.package import run

OVMF = Path("/usr/share/OVMF")
MEMORY_MIB = 2048  # the installer's limit; it has no swap
FAILURE = (
    "The installation has stopped[^$]*Press Enter|First boot: failed.*\n|Kernel panic|\\(initramfs\\)|grub( rescue)?>"
)


class Server(Node):
    def __init__(self, folder, name, number, secure_boot):
        super().__init__(Image(folder, folder), folder, name, number)
        self.secure_boot, self.mac, self._seen = secure_boot, f"52:54:00:00:00:0{number}", 0
        self.realtime = True  # for the installer; an installed node would miss its deadlines on a busy machine
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "key")
        shutil.copy(OVMF / "OVMF_VARS_4M.ms.fd", folder / "nvram")
        os.mkfifo(folder / "serial.in")
        (folder / "serial.out").symlink_to("console.log")

    def new_disk(self, serial):
        run("qemu-img", "create", "-f", "qcow2", disk := self.folder / f"{serial}.qcow2", "16G")
        return disk

    def answer_file(self, sections):
        """Writes answer.toml, with the key through which the test inspects the server."""
        key = (self.folder / "key.pub").read_text().strip()
        (file := self.folder / "answer.toml").write_text(
            f'[global]\nfqdn = "{self.name}.example.com"\nroot-password = "{PASSWORD}"\nroot-ssh-keys = ["{key}"]\n'
            f'timezone = "Europe/Vienna"\nkeyboard = "de"\nmailto = "admin@example.com"\n{sections}'
        )
        return file

    def prepared(self, image, *options):
        output = self.folder / "prepared.iso"
        output.unlink(missing_ok=True)
        run(sys.executable, "-m", "installer", "prepare-iso", image, "--output", output, *options, cwd=ROOT)
        return output

    def boot(self, disks, *, cdrom=None, usb=None, discard_writes=False):
        """Boots from the CD, the USB drive or the disks, in this order. A reboot ends QEMU."""
        self.power_off()
        (self.folder / "console.log").write_text("")
        options = [
            f"-m {MEMORY_MIB}",
            "-display none",
            "-device VGA",
            "-device virtio-rng-pci",
            "-device i6300esb",
            f"-serial pipe:{self.folder}/serial",
            f"-netdev tap,id=lan,ifname={switch.port('lan', self.number)},script=no,downscript=no",
            f"-device virtio-net-pci,netdev=lan,romfile=,mac={self.mac}",
            *self._firmware(),
        ]
        if cdrom:
            options += [f"-drive if=none,id=cd,media=cdrom,file={cdrom}", "-device ide-cd,drive=cd,bootindex=0"]
        if usb:
            options += [f"-drive if=none,id=usb,format=raw,readonly=on,file={usb}", "-device qemu-xhci"]
            options += ["-device usb-storage,drive=usb,bootindex=1"]
        for index, disk in enumerate(disks, 2):
            sparse = f"cache=unsafe,discard=unmap,detect-zeroes=unmap,snapshot={'on' if discard_writes else 'off'}"
            options += [f"-drive if=none,id={disk.stem},file={disk},{sparse}"]
            options += [f"-device virtio-blk-pci,drive={disk.stem},serial={disk.stem},bootindex={index}"]
        realtime = self.realtime and (cdrom or usb)
        emulation = (*qemu.EMULATION, *(() if realtime else qemu.INSTRUCTION_CLOCK))
        words = [word for each in options for word in each.split(" ", 1)]
        words += qemu.KVM if qemu.accelerator() == "kvm" else emulation
        self._qemu, self._seen = qemu.Qemu(["qemu-system-x86_64", "-nodefaults", "-no-reboot", "-S", *words]), 0
        switch.plug("lan", self.number)
        self.resume()
        if not realtime:  # GRUB's countdown would take minutes
            self.reply("executed automatically", "")

    def expect(self, pattern):
        """Returns the console's output from the previous match up to this one."""

        def found():
            running, text = self.is_on(), self.console()[self._seen :]
            match = re.search(pattern, text)
            assert match or (running and not re.search(FAILURE, text)), f"expected {pattern!r}:\n{text[-3000:]}"
            return match

        until(found, BOOT_S, f"the console of {self.name} does not show {pattern!r}", 0.5)
        match = found()
        self._seen += match.end()
        return match.string[: match.end()]

    def reply(self, prompt, text):
        shown = self.expect(prompt)
        (self.folder / "serial.in").write_text(f"{text}\r")
        return shown

    def wait_until_off(self):
        until(lambda: not self.is_on(), BOOT_S, f"{self.name} is still running", 0.5)

    def screenshot(self, name):
        self.qemu.execute("screendump", {"filename": str(self.folder / f"{name}.ppm")})

    def power_off(self):
        if self._qemu:
            with (self.folder / "earlier-boots.log").open("a") as log:
                log.write(self.console())
        super().power_off()

    def _firmware(self):
        if not self.secure_boot:
            return ["-machine q35"]
        return [
            "-machine q35,smm=on",
            "-global driver=cfi.pflash01,property=secure,value=on",
            f"-drive if=pflash,format=raw,readonly=on,file={OVMF}/OVMF_CODE_4M.ms.fd",
            f"-drive if=pflash,format=raw,file={self.folder}/nvram",
        ]

    def _ssh(self, *flags):
        return [*super()._ssh(*flags)[:-1], f"root@{self.address}"]
