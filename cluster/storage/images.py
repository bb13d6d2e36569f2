"""Work on image files by qemu-img, which knows every format: made, copied, grown, and taken back to a moment.

Blocking: called in a process of its own, as all of this room. Names and paths of users stand behind `--`.
"""

from __future__ import annotations

import json
import os
import subprocess
import tempfile
from pathlib import Path

from cluster.errors import Unavailable
from cluster.process import blocking
from cluster.storage import progress

CREATE_S, COPY_S = 3600.0, 24 * 3600.0
# Zeros are skipped, which keeps the volume thin. Unordered writes hide the latency of a network.
INTO_NEW_VOLUME = ("-n", "--target-is-zero", "-W", "-t", "none", "-O", "raw")


def create(path: Path, format: str, size: int, preallocation: str = "off") -> None:
    options = ["-o", f"preallocation={preallocation}"] if format == "qcow2" else []
    qemu_img("create", "-q", "-f", format, *options, "--", str(path), str(size))


def check(path: Path, format: str) -> None:
    """Raises Unavailable if an unused image is corrupt. Frees the qcow2 clusters that a killed writer has leaked."""
    repair = ("-r", "leaks") if format == "qcow2" else ()
    qemu_img("check", "-q", "-f", format, *repair, "--", str(path))


def create_over(path: Path, parent: str, parent_format: str) -> None:
    """A linked clone: what it does not have yet is read from `parent`, a path as seen from this file's folder."""
    qemu_img("create", "-q", "-f", "qcow2", "-F", parent_format, "-b", parent, "--", str(path))


def set_parent(path: Path, parent: str, parent_format: str) -> None:
    """After a linked clone's parent was renamed. Only the header changes."""
    qemu_img("rebase", "-q", "-u", "-f", "qcow2", "-F", parent_format, "-b", parent, "--", str(path))


def copy(source: str, source_format: str, path: Path, format: str, snapshot: str = "", limit_kib_s: int = 0) -> None:
    """Copy a guest's own volume. The caller syncs the result. Any other source goes through `untrusted.py`."""
    then = ["--force-share", "-l", f"snapshot.name={snapshot}"] if snapshot else []  # a machine never writes to those
    formats = ("-f", source_format, "-O", format)
    words = (*then, *limited(limit_kib_s), *_source_cache(source), *formats)
    qemu_img("convert", "-q", *words, "--", source, str(path), timeout_s=COPY_S)


def copy_into(source: str, source_format: str, target: str, snapshot: str = "", limit_kib_s: int = 0) -> None:
    """Copy a guest's own volume into a new pool volume. The data is on disk when this returns."""
    read = ["-l", f"snapshot.name={snapshot}"] if snapshot else []
    shared = ["--force-share"] if snapshot or source_format == "raw" else []  # as in `copy` and `copy_locked`
    words = (*shared, *read, *limited(limit_kib_s), *_source_cache(source), "-f", source_format, *INTO_NEW_VOLUME)
    with progress.from_output() as output:
        qemu_img("convert", "-p", *words, "--", source, target, timeout_s=COPY_S, stdout=output)


def overwrite(target: str, data: bytes) -> None:
    """Write to the beginning of a pool volume, which a VM may have open as a CD. It is on disk when this returns."""
    if is_device(target):
        with open(target, "r+b") as device:
            device.write(data)
            device.flush()
            os.fsync(device.fileno())
        return
    with tempfile.NamedTemporaryFile() as raw:
        raw.write(data)
        raw.flush()
        qemu_img("convert", "-q", "-n", "-t", "none", "-f", "raw", "-O", "raw", "--", raw.name, target)


def is_device(path: str) -> bool:
    return path.startswith("/") and Path(path).is_block_device()


def _source_cache(source: str) -> list[str]:
    """A mounted file system bypasses the cache of its device, which may therefore be stale."""
    return ["-T", "none"] if is_device(source) else []


def copy_locked(source: str, path: Path, limit_kib_s: int) -> None:
    """Copy a raw image that a frozen container may have locked."""
    words = ("--force-share", *limited(limit_kib_s), *_source_cache(source), "-f", "raw", "-O", "raw")
    qemu_img("convert", "-q", *words, "--", source, str(path), timeout_s=COPY_S)


def limited(limit_kib_s: int) -> list[str]:
    """The options of `qemu-img convert` for a bandwidth limit; 0 for none."""
    return ["-r", f"{limit_kib_s}K"] if limit_kib_s else []


def resize(path: Path, format: str, size: int) -> None:
    qemu_img("resize", "-q", "-f", format, "--", str(path), str(size))


def size_of(path: Path | str, format: str) -> int:
    info = qemu_img("info", "--output=json", "--force-share", "-f", format, "--", str(path))
    return int(json.loads(info)["virtual-size"])


def snapshot(path: Path, act: str, name: str) -> None:
    """`act`: create, apply or delete, of a qcow2 that no machine has open."""
    option = {"create": "-c", "apply": "-a", "delete": "-d"}[act]
    image = f"driver=qcow2,file.filename={str(path).replace(',', ',,')}"  # QEMU 7.2 has no -f here
    qemu_img("snapshot", "-q", option, name, "--image-opts", "--", image)


def snapshot_names(path: Path) -> list[str]:
    """Also of an image that a running VM has open."""
    info = json.loads(qemu_img("info", "--output=json", "--force-share", "-f", "qcow2", "--", str(path)))
    return [each["name"] for each in info.get("snapshots", ())]


def read(path: Path, format: str) -> bytes:
    """The content of a small image."""
    if format == "raw":
        return path.read_bytes()
    with tempfile.NamedTemporaryFile() as raw:
        copy(str(path), format, Path(raw.name), "raw")
        return raw.read()


def write(path: Path, format: str, data: bytes) -> None:
    """Overwrite the beginning of an image, keeping its snapshots. The caller syncs it."""
    if format == "raw":
        with path.open("r+b") as file:
            file.write(data)
        return
    with tempfile.NamedTemporaryFile() as raw:
        raw.write(data)
        raw.flush()
        qemu_img("convert", "-q", "-n", "-t", "writeback", "-f", "raw", "-O", format, "--", raw.name, str(path))


def qemu_img(*words: str, timeout_s: float = CREATE_S, stdout: int = subprocess.PIPE) -> str:
    """→ what it prints. Raises Unavailable with its reason."""
    ran = blocking.run("qemu-img", *words, timeout_s=timeout_s, stdout=stdout)
    if ran.status:
        raise Unavailable(f"qemu-img failed: {ran.stderr.removeprefix('qemu-img: ')}")
    return ran.text
