"""A disk in a VM's backup: `scsi0.0.qcow2` is a full image, and each higher number holds the changes since.

Layers shared with the previous backup are hard links, so each backup is self-contained and no file is rewritten. Other
hosts can write to a backup storage, so layers are read as untrusted images.
"""

from __future__ import annotations

import json
import os
import re
import subprocess
import time
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from cluster.backup.archives.request_sizes import LOCAL_WORKERS, WORKERS, WORKERS_MAX, is_local, split
from cluster.errors import TaskFailed
from cluster.process.blocking import output
from cluster.process.streaming import running
from cluster.storage import images, untrusted
from cluster.storage.backups import manifest
from cluster.storage.backups.chains import head_of, layers_of
from cluster.storage.durable import flush
from cluster.storage.images import INTO_NEW_VOLUME, limited
from cluster.storage.progress import Listener

LAYERS_MAX = 32
READ_BYTES, BATCH_BYTES, BATCH_READS = 8 << 20, 256 << 20, 2000
_PERCENT = re.compile(rb"\(([0-9.]+)/100%\)")


def size_of(layers: list[Path]) -> int:
    head = head_of(layers[-1])
    return head.size if head else 0


def described(layers: list[Path]) -> dict[str, Any]:
    """QEMU options for the chain, so that it follows no backing file name stored in an image."""
    below = described(layers[:-1]) if layers[1:] else None
    return {"driver": "qcow2", "file": {"driver": "file", "filename": str(layers[-1])}, "backing": below}


def save(
    folder: Path, disk: Mapping[str, Any], compress: str, limit_kib_s: int, progress: Listener, workers: int = 0
) -> Path:
    """`disk` has `key`, `path`, `format`, `shared` and, for a running VM, the fields of its `Export`.

    Returns the new file. `workers` is the number of concurrent requests of a full backup, or 0 for the default."""
    key, is_live = disk["key"], "socket" in disk
    if (
        is_live
        and disk["base"]
        and (changed := _changed(disk))
        and (below := _linked(folder, disk["base"], key, changed[0]))
    ):
        target = folder / f"{key}.{len(below)}.qcow2"
        _save_changes(_named(_exported(disk["socket"], key)), target, *changed, limit_kib_s, progress)
        output("qemu-img", "rebase", "-u", "-f", "qcow2", "-F", "qcow2", "-b", below[-1].name, "--", str(target))
        return target
    target = folder / f"{key}.0.qcow2"
    splits_reads = is_live and not disk["shared"] and is_local(disk["path"])
    source, written = _source(disk, splits_reads), str(target)
    options = ["-t", "writeback" if compress else _cache_for(folder)]
    if compress:
        options += ["-c", "-W", "-o", f"compression_type={'zlib' if compress == 'gzip' else 'zstd'}"]
    elif splits_reads and is_local(folder):
        images.create(target, "qcow2", images.size_of(source, "raw"))
        options += ["-n", "--target-is-zero"]
        written, workers = _named({"file": split({"driver": "file", "filename": written})}), workers or LOCAL_WORKERS
    options += ["-m", str(min(workers or WORKERS, WORKERS_MAX)), "-f", "raw" if is_live else disk["format"]]
    # Without a lock: a process that hangs at its target must not keep the machine from starting.
    _convert([*_converting(limit_kib_s), "-U", *options, "-O", "qcow2", "--", source, written], progress)
    return target


def _source(disk: Mapping[str, Any], splits_reads: bool) -> str:
    path: str = disk["path"]
    if "socket" in disk:
        export = _exported(disk["socket"], disk["key"])
        return _named({"file": split(export) if splits_reads else export})
    if path.startswith("rbd:"):
        return path
    return _named({"file": {"driver": "host_device" if images.is_device(path) else "file", "filename": path}})


def restore(layers: list[Path], target: str, format: str, limit_kib_s: int, progress: Listener) -> None:
    """Into an image or a pool volume that is there and empty."""
    if not os.path.isfile(target):
        with untrusted.served(described(layers), layers) as source:
            _convert([*_converting(limit_kib_s), "-f", "raw", *INTO_NEW_VOLUME, "--", source, target], progress)
        return
    words = [*_converting(limit_kib_s), "-n", "--target-is-zero", "-t", _cache_for(Path(target).parent), "-O", format]
    _convert(
        untrusted.command(*words, "--", _named(described(layers)), target, reads=layers, writes=[target]), progress
    )
    untrusted.check_standalone(Path(target), format)
    flush(Path(target))


def link(layers: list[Path], folder: Path) -> None:
    """Links share one modification time. It must be that of the latest use, or a clean-up by age would delete them."""
    for layer in layers:
        os.utime(layer)
        os.link(layer, folder / layer.name)


def has_clusters(target: str) -> bool:
    """For a new qcow2 image. A preallocated cluster would hide the data of a backing chain."""
    extents = json.loads(output("qemu-img", "map", "-f", "qcow2", "--output=json", "--", target))
    return any(each["present"] for each in extents)


def has_parent(target: str) -> bool:
    head = head_of(Path(target))
    return head is not None and bool(head.parent)


def lay_under(layers: list[Path], target: str) -> None:
    """Makes the layers the backing chain of an empty qcow2 image."""
    output("qemu-img", "rebase", "-u", "-f", "qcow2", "-F", "qcow2", "-b", str(layers[-1]), "--", target)
    flush(Path(target))


def take_in(target: str) -> None:
    """Copies the backing chain into such an image, which is then standalone."""
    head = head_of(Path(target))
    if head is not None and head.parent:
        top = Path(head.parent)
        layers = layers_of(top.parent, top.name.partition(".")[0])
        words = ("qemu-img", "rebase", "-f", "qcow2", "-b", "", "--", target)
        output(*untrusted.command(*words, reads=layers, writes=[target]))
    untrusted.check_standalone(Path(target), "qcow2")
    flush(Path(target))  # the layers are deleted next


def _converting(limit_kib_s: int) -> list[str]:
    return ["qemu-img", "convert", "-p", *limited(limit_kib_s)]


def _convert(command: list[str], progress: Listener) -> None:
    with running(command, stdout=subprocess.PIPE) as process:
        while said := process.stdout.read1():
            for percent in _PERCENT.findall(said)[-1:]:
                progress(float(percent) / 100)


def _cache_for(folder: Path) -> str:
    """Bypasses the page cache if possible: dirty pages for a slow target would slow down all writes."""
    probe = folder / f".direct-{os.getpid()}"
    try:
        os.close(os.open(probe, os.O_WRONLY | os.O_CREAT | os.O_DIRECT, 0o600))
    except OSError:
        return "writeback"
    finally:
        probe.unlink(missing_ok=True)
    return "none"


def _named(options: Mapping[str, Any]) -> str:
    return f"json:{json.dumps(options)}"


def _exported(socket: str, name: str) -> dict[str, Any]:
    return {"driver": "nbd", "server": {"type": "unix", "path": socket}, "export": name}


def _changed(disk: Mapping[str, Any]) -> tuple[int, list[tuple[int, int]]]:
    """The disk's size and its dirty extents. qemu-img reports those as `data: false`."""
    marks = {"x-dirty-bitmap": f"qemu:dirty-bitmap:{disk['bitmap']}"}
    found = json.loads(
        output("qemu-img", "map", "--output=json", _named(_exported(disk["socket"], disk["changes"]) | marks))
    )
    return sum(each["length"] for each in found), [(one["start"], one["length"]) for one in found if not one["data"]]


def _linked(folder: Path, base: str, key: str, size: int) -> list[Path]:
    """Links the layers of the backup `base` into `folder`. Returns none if a full backup is due."""
    try:
        if manifest.read(folder.with_name(base)) is None:  # its last layer may be lost, and with it those changes
            return []
        layers = layers_of(folder.with_name(base), key)
        first, *later = (each.stat().st_size for each in layers)
        if size_of(layers) != size or len(layers) >= LAYERS_MAX or sum(later) > first:
            return []
        link(layers, folder)
    except (OSError, TaskFailed):  # it was removed a moment ago, is damaged, or the storage has no links
        for linked in folder.glob(f"{key}.*"):
            linked.unlink()
        return []
    return layers


def _save_changes(
    source: str, target: Path, size: int, extents: list[tuple[int, int]], limit_kib_s: int, progress: Listener
) -> None:
    """Reads the extents through a copy-on-read image, which stores them."""
    output("qemu-img", "create", "-q", "-f", "qcow2", "-u", "-F", "nbd", "-b", source, "--", str(target), str(size))
    total, done, began_s = sum(length for _, length in extents), 0, time.monotonic()
    for batch in _batches(extents, min(BATCH_BYTES, limit_kib_s << 10 or BATCH_BYTES)):
        reads = (word for start, length in batch for word in ("-c", f"read -q {start} {length}"))
        said = output("qemu-io", "-C", "-f", "qcow2", "-t", "writeback", *reads, "-c", "flush", "--", str(target))
        if said:
            raise TaskFailed(said.decode(errors="replace").partition("\n")[0])
        done += sum(length for _, length in batch)
        progress(done / total)
        if limit_kib_s:
            time.sleep(max(done / (limit_kib_s << 10) - (time.monotonic() - began_s), 0))


def _batches(extents: list[tuple[int, int]], bytes_max: int) -> Iterator[list[tuple[int, int]]]:
    batch: list[tuple[int, int]] = []
    held, step = 0, min(READ_BYTES, max(bytes_max >> 16, 1) << 16)  # whole clusters
    for start, length in extents:
        for offset in range(start, start + length, step):
            batch.append((offset, min(step, start + length - offset)))
            held += batch[-1][1]
            if held >= bytes_max or len(batch) >= BATCH_READS:
                yield batch
                batch, held = [], 0
    if batch:
        yield batch
