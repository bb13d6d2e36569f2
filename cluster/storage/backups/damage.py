"""Decides whether a backup is damaged, for listings, pruning and restores alike. Blocking.

A VM's backup is compared with its manifest. Without one, and for a single file, the saved config and the log beside the
backup show what it had.
"""

from __future__ import annotations

import os
import re
import tarfile
from collections.abc import Collection
from pathlib import Path
from typing import IO

from cluster.errors import TaskFailed
from cluster.message import Message
from cluster.storage import names
from cluster.storage.backups import chains, manifest

CONFIG, FIREWALL = "qemu-server.conf", "qemu-server.fw"
SAMPLE_LABEL = "sample digest"  # of a single file, in its log
_INCREMENTAL = re.compile(r"(?m)^\S+ \S+ INFO: ([a-z]+[0-9]+): incremental backup$")
_TAR_END = bytes(2 * tarfile.BLOCKSIZE)
_TAR_PADDING_MAX = 4 * tarfile.RECORDSIZE
_PROXMOX_SIZE = re.compile(r"(?m)^\S+ \S+ INFO: archive file size: ([0-9]{1,4}(?:\.[0-9]{2})?)([KMGT])B$")
_VMA_HEADER, _VMA_EXTENT, _VMA_BLOCK, _VMA_BLOCKS_MAX = 12288, 512, 4096, 59 * 16


def damage_of(backup: Path, *, thorough: bool) -> str:
    """Empty for a whole backup."""
    try:
        check(backup, thorough=thorough)
    except TaskFailed as error:
        return str.__str__(error.message)  # listings carry plain text
    except OSError as error:
        return f"The backup cannot be read: {error.strerror}."
    return ""


def check(backup: Path, disks: Collection[str] | None = None, *, thorough: bool = True) -> dict[str, list[Path]]:
    """Returns the layers of a VM's disks. Raises TaskFailed.

    With `disks`, only the config and these disks count. Only a thorough check reads from the disks or the archive."""
    if not backup.is_dir():
        if disks is None:
            _check_file(backup, thorough)
        return {}
    listed, present = manifest.read(backup), os.listdir(backup)
    heights = chains.heights([*present, *(listed or ())])
    if listed is None:
        log = _log_of(backup)
        least = dict.fromkeys(_saved_keys(backup), 1) | dict.fromkeys(_INCREMENTAL.findall(log), 2)
        heights |= {key: max(count, heights.get(key, 0)) for key, count in least.items()}
    else:
        for name in (CONFIG, *({FIREWALL} & listed.keys() if disks is None else ())):
            manifest.check(backup / name, listed, thorough=thorough)
    wanted = sorted(key for key in heights if disks is None or key in disks)
    found = {key: chains.checked(backup, key, heights[key], listed, thorough=thorough) for key in wanted}
    if listed is None and found and len(found) == len(heights):
        written = sum(layers[-1].stat().st_size for layers in found.values())
        if (logged := _logged_sizes(backup, log)) and _mib(written) not in logged:
            raise _unlike_log()
    return found


def is_as_written(backup: Path) -> bool:
    """Otherwise only reading all of it shows whether it is whole, because the sizes in logs are rounded."""
    return backup.is_dir() or f" INFO: {SAMPLE_LABEL}: {manifest.sample(backup)}\n" in _log_of(backup)


def _saved_keys(backup: Path) -> list[str]:
    from cluster.guests.config import parse  # the worker starts often, and rarely needs these
    from cluster.guests.vm_disks import backed_up_disks

    if not (text := manifest.read_text(backup / CONFIG)):
        raise manifest.missing(CONFIG)
    if manifest.MARK.startswith(text[: len(manifest.MARK)]) and not (backup / manifest.FILE).exists():
        raise manifest.missing(manifest.FILE)
    return [*backed_up_disks(parse(text.encode()).main)]


def _check_file(archive: Path, thorough: bool) -> None:
    """Truncation of a compressed stream shows only at its end; see `is_as_written`."""
    if not (size := archive.stat().st_size) or (thorough and _lacks_end(archive, size)):
        raise manifest.truncated(archive.name)
    log = _log_of(archive)
    if (logged := _logged_sizes(archive, log)) and float(_mib(size)) < min(map(float, logged)):
        raise _unlike_log()
    least = ((float(rounded) - 0.005) * 1024 ** " KMGT".index(unit) for rounded, unit in _PROXMOX_SIZE.findall(log))
    if size < min(least, default=0):
        raise _unlike_log()


def _lacks_end(archive: Path, size: int) -> bool:
    """A restore also accepts compressed data under these names."""
    if archive.suffix not in (".tar", ".vma"):
        return False
    with archive.open("rb") as file:
        if (start := file.read(_VMA_HEADER)).startswith(b"VMA\0"):
            file.seek(max(size - _VMA_EXTENT - _VMA_BLOCKS_MAX * _VMA_BLOCK, 0))
            return _lacks_vma_end(start, file.read(size - file.tell()))
        return start[257:262] == b"ustar" and _lacks_tar_end(file, size)


def _lacks_tar_end(file: IO[bytes], size: int) -> bool:
    """Many zeros at the end are the data of the last member, or the unwritten part of a preallocated copy."""
    file.seek(max(size - _TAR_PADDING_MAX, 0))
    if not (tail := file.read(_TAR_PADDING_MAX)).endswith(_TAR_END):
        return True
    if any(tail):
        return False
    file.seek(0)
    try:
        with tarfile.open(fileobj=file, mode="r:") as tar:
            while tar.next():
                tar.members.clear()  # type: ignore[attr-defined]  # it would keep millions
            return size - tar.offset > _TAR_PADDING_MAX
    except tarfile.TarError:
        return True


def _lacks_vma_end(header: bytes, tail: bytes) -> bool:
    """The last extent must end with the file. Each one starts with its number of blocks and the archive's UUID."""
    extents = [*re.finditer(rb"(?s)VMAE..(..)" + re.escape(header[8:24]), tail)]
    if not extents:
        return len(header) < _VMA_HEADER or any(header[_VMA_BLOCK:])  # its table of disks
    return extents[-1].start() + _VMA_EXTENT + int.from_bytes(extents[-1][1]) * _VMA_BLOCK != len(tail)


def log_path(backup: Path) -> Path:
    _, format = names.name_of_file("backup", backup.name) or ("", "")
    return backup.with_name(f"{backup.name.removesuffix(f'.{format}')}.log")


def _log_of(backup: Path) -> str:
    """Empty unless the log is about this very file: a script may have compressed the backup under another name."""
    log = log_path(backup)
    text = "" if log.is_symlink() or not os.access(log, os.R_OK) else manifest.read_text(log) or ""
    return text if re.search(rf"(?m)/{re.escape(backup.name)}('$|: \S+ MiB written$)", text) else ""


def _logged_sizes(backup: Path, log: str) -> list[str]:
    """In MiB. Older logs name the backup on that line. A hook script's output may look the same, so any size counts."""
    return re.findall(
        rf"(?m)^\S+ \S+ INFO: (?:\S*/{re.escape(backup.name)}: )?([0-9]{{1,12}}\.[0-9]) MiB written$", log
    )


def _mib(size: int) -> str:
    return f"{size / (1 << 20):.1f}"


def _unlike_log() -> TaskFailed:
    return TaskFailed(Message("The backup is damaged: its size differs from the size in its log file."))
