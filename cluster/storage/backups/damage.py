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

from cluster.errors import TaskFailed
from cluster.message import Message
from cluster.storage import names
from cluster.storage.backups import chains, manifest

CONFIG, FIREWALL = "qemu-server.conf", "qemu-server.fw"
_INCREMENTAL = re.compile(r"(?m)^\S+ \S+ INFO: ([a-z]+[0-9]+): incremental backup$")
_TAR_END = bytes(2 * tarfile.BLOCKSIZE)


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


def _saved_keys(backup: Path) -> list[str]:
    from cluster.guests.config import parse  # the worker starts often, and rarely needs these
    from cluster.guests.vm_disks import backed_up_disks

    if not (text := manifest.read_text(backup / CONFIG)):
        raise manifest.missing(CONFIG)
    return [*backed_up_disks(parse(text.encode()).main)]


def _check_file(archive: Path, thorough: bool) -> None:
    """Truncation of a compressed stream shows only at its end, so the restore may be the first to notice it."""
    if not (size := archive.stat().st_size) or (thorough and _lacks_tar_end(archive, size)):
        raise manifest.truncated(archive.name)
    if (logged := _logged_sizes(archive, _log_of(archive))) and float(_mib(size)) < min(map(float, logged)):
        raise _unlike_log()


def _lacks_tar_end(archive: Path, size: int) -> bool:
    if archive.suffix != ".tar":
        return False
    with archive.open("rb") as file:
        is_tar = os.pread(file.fileno(), 5, 257) == b"ustar"  # a restore also accepts compressed data under this name
        return is_tar and os.pread(file.fileno(), len(_TAR_END), max(size - len(_TAR_END), 0)) != _TAR_END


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
