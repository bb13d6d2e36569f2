"""A Linux guest that boots quickly inside an emulated host: the cloud image's boot loaders and kernel, with BusyBox."""

from __future__ import annotations

import lzma
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from lab.cloud_image import BOOT_MIB

ADDRESS, PORT = "203.0.113.100", 23
GRUB_CONFIG = "::EFI/debian/grub.cfg"
# The TCP port runs whatever it receives as a shell script.
INIT = f"""#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t devtmpfs dev /dev
mount -t proc proc /proc
mount -t sysfs sys /sys
ip address add {ADDRESS}/24 dev eth0
ip link set eth0 up
exec nc -ll -p {PORT} -e /bin/sh
"""


def build(cloud_image: Path, kernel_options: str) -> bytes:
    """The guest's disk in qcow2 format. Needs a statically linked BusyBox."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)

        def run(*command: str) -> None:
            subprocess.run(command, cwd=folder, check=True, timeout=300)

        for directory in ("bin", "sbin", "dev", "proc", "sys"):
            (folder / "root" / directory).mkdir(parents=True)
        shutil.copy("/bin/busybox", folder / "root/bin")
        (folder / "root/sbin/init").write_text(INIT)
        (folder / "root/sbin/init").chmod(0o755)

        with lzma.open(cloud_image) as packed, (folder / "cloud.qcow2").open("wb") as unpacked:
            shutil.copyfileobj(packed, unpacked)
        run("qemu-img", "convert", "-O", "raw", "cloud.qcow2", "disk.raw")
        for size in (BOOT_MIB << 20, (folder / "disk.raw").stat().st_size):  # empties the root partition
            os.truncate(folder / "disk.raw", size)
        run("mke2fs", "-qF", "-t", "ext4", "-E", f"offset={BOOT_MIB << 20},nodiscard", "-d", "root", "disk.raw", "16M")
        run("mcopy", "-i", "disk.raw@@1M", GRUB_CONFIG, "grub.cfg")
        config = folder / "grub.cfg"
        config.write_text(config.read_text().replace("/vmlinuz", f"/vmlinuz {kernel_options}"))
        run("mcopy", "-o", "-i", "disk.raw@@1M", "grub.cfg", GRUB_CONFIG)
        run("qemu-img", "convert", "-f", "raw", "-O", "qcow2", "disk.raw", "disk.qcow2")
        return (folder / "disk.qcow2").read_bytes()
