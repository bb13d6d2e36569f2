"""guestfish in a chroot, built once per machine: its package would install mdadm and a DHCP client. Needs root."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

from lab.cloud_image import BUILD_S, CACHE

ROOT = CACHE / "guestfish"
_ENTER = 'mount --rbind /dev dev && mount -t proc proc proc && mount --bind "$0" mnt && exec chroot . "$@"'


def prepare() -> None:
    if ROOT.exists():
        return
    shutil.rmtree(partial := ROOT.with_suffix(".partial"), ignore_errors=True)
    partial.mkdir(parents=True)
    options = (
        *("--quiet", "--variant=apt", "--hook-dir=/usr/share/mmdebstrap/hooks/merged-usr"),
        *("--dpkgopt=force-unsafe-io", "--include=guestfish,tiny-initramfs,linux-image-cloud-amd64"),
    )
    subprocess.run(["unshare", "--mount", "mmdebstrap", *options, "bookworm", partial], check=True, timeout=BUILD_S)
    partial.rename(ROOT)


def run(image: Path, script: str, *, kvm: bool) -> str:
    """Runs the script on the file system that fills a qcow2 image, and returns its output."""
    settings = ("TMPDIR=/tmp", f"LIBGUESTFS_BACKEND_SETTINGS=force_{'kvm' if kvm else 'tcg'}")
    fish = ("env", *settings, "guestfish", "--ro", "--format=qcow2", "-a", f"/mnt/{image.name}", "-m", "/dev/sda")
    command = ["unshare", "--mount", "sh", "-c", _ENTER, str(image.parent), *fish]
    return subprocess.check_output(command, cwd=ROOT, input=script, text=True, timeout=BUILD_S)
