"""A small Debian cloud image for tests, built once per machine by `cloud_image.sh`. Needs root and a Debian mirror."""

from __future__ import annotations

import fcntl
import hashlib
import os
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

from lab.kernel import LabError

RECIPE = Path(__file__).with_suffix(".sh")
CACHE = Path(os.environ.get("LAB_CACHE", "/var/cache/quire-lab"))
BUILD_S = 900
BOOT_MIB = 33  # the disk up to its root partition: with only this much, the guest stays in its initramfs
ROOT_MOUNTED = b"root file system mounted"  # printed on the serial port by the initramfs


def cloud_image(prefix: Sequence[str] = ()) -> Path:
    """The `.qcow2.xz` of the current recipe. `prefix` is a command that gives the build access to the mirror."""
    image = CACHE / f"debian-{hashlib.sha256(RECIPE.read_bytes()).hexdigest()[:16]}.qcow2.xz"
    CACHE.mkdir(parents=True, exist_ok=True)
    with (CACHE / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not image.exists():
            _build(image, prefix, lock.fileno())
    return image


def _build(image: Path, prefix: Sequence[str], lock: int) -> None:
    folder = CACHE / "build"
    shutil.rmtree(folder, ignore_errors=True)  # left by a build that was killed
    folder.mkdir()
    try:
        # The build inherits the lock in case it outlives this process. Its mounts end with its namespace.
        command = [*prefix, "unshare", "--mount", "timeout", str(BUILD_S), str(RECIPE), image.name]
        built = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False, pass_fds=[lock])
        if built.returncode:
            raise LabError(f"building the Debian image failed with status {built.returncode}: {built.stderr[-2000:]}")
        with (folder / image.name).open("rb") as file:
            os.fsync(file.fileno())
        (folder / image.name).rename(image)
    finally:
        shutil.rmtree(folder, ignore_errors=True)
