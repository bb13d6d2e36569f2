"""Copies a container's files in a private mount namespace: `trees.py stage|pack|unpack`, with JSON as input.

It runs as the container's root, so owners have their IDs from inside the container. `pack` prints a tar.
"""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import IO, Any

from cluster.backup.archives.tars import DOES_NOT_FIT, SETTINGS, unpacker_of
from cluster.errors import QuireError, TaskFailed
from cluster.guests.config import GuestConfig, parse
from cluster.guests.container import mount_point_of
from cluster.guests.id_maps import id_map, on_host
from cluster.guests.keys import Kind
from cluster.hypervisor.containers.namespaces import as_its_root, own_mounts
from cluster.hypervisor.containers.worker import SCRATCH, mount_together
from cluster.process.streaming import running
from cluster.storage import file_systems
from cluster.storage.file_systems import run
from cluster.storage.pacing import paced

EXACTLY = ("--numeric-owner", "--acls", "--xattrs", "--xattrs-include=user.*", "--xattrs-include=security.capability")
VANISHED = 24  # rsync's, of files that went while it looked


def stage(config: GuestConfig, paths: dict[str, str], buffer: str, left_out: list[str]) -> None:
    """Copies a running container's files to a directory on the host. A second run copies only the changes."""
    ranges = id_map(config)
    os.chown(buffer, on_host(ranges, "u"), on_host(ranges, "g"))
    os.chmod(buffer, 0o700)  # its setuid programs are not for the host's users
    _mount(paths, is_running=True)
    file_systems.mount(buffer, SCRATCH / "to", ["nodev", "nosuid"])
    patterns = (f"--exclude={each}" for each in _excluded(config, paths, left_out, "/"))
    words = ["-aHAXS", "--numeric-ids", "--delete", "--modify-window=-1", *patterns, *paths, f"{SCRATCH}/to/"]
    as_its_root(ranges, lambda: run("rsync", *words, good=(0, VANISHED)))


def pack(config: GuestConfig, paths: dict[str, str], buffer: str, left_out: list[str]) -> None:
    """Packs unmounted images, or the files that `stage` has left in `buffer`."""
    _mount({key: f"{buffer}/{key}" for key in paths} if buffer else paths, is_running=False)
    places = {key: re.sub(r"[\\&,]", r"\\\g<0>", _place(config, key)) for key in paths}
    command = [
        "tar", "--create", "--file=-", "--format=posix", "--sparse", *EXACTLY, "--warning=no-file-ignored",
        *(rf"--transform=s,^{key}\(/\|$\),.{place}\1,S" for key, place in places.items()),
        *(word for each in _excluded(config, paths, left_out, "\0") for word in (
            "--anchored" if each.startswith("\0") else "--no-anchored", f"--exclude={each.lstrip(chr(0))}")),
        *sorted(paths, key=lambda key: places[key]),
    ]  # fmt: skip
    as_its_root(id_map(config), lambda: run(*command, stdout=None))


def unpack(config: GuestConfig, paths: dict[str, str], archive: str, ignore_errors: bool, limit_kib_s: int = 0) -> None:
    """Extracts into new file systems."""
    ranges = mount_together(config, paths)
    os.chdir(SCRATCH)
    left_out = (f"--exclude={each}" for each in ("./dev/*", *SETTINGS.values()))
    command = ["tar", "--extract", "--file=-", "--preserve-permissions", *EXACTLY, "--anchored", *left_out]

    def extract(stream: IO[bytes]) -> None:
        with paced(stream, limit_kib_s) as limited:
            run(*command, stdin=limited, stdout=None)

    try:
        with running(unpacker_of(Path(archive)), stdout=subprocess.PIPE) as source:
            as_its_root(ranges, lambda: extract(source.stdout))
            source.stdout.read()  # its checksum stands at the end
    except TaskFailed as error:
        if "no space left" in error.message.lower():
            raise TaskFailed(DOES_NOT_FIT) from None
        if not ignore_errors:
            raise
    os.chdir("/")
    run("umount", "--recursive", str(SCRATCH))


def _mount(paths: dict[str, str], *, is_running: bool) -> None:
    """Side by side, each under its key, in the current folder: no link of the container's is followed."""
    own_mounts()
    SCRATCH.mkdir(exist_ok=True)
    run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", str(SCRATCH))
    for key, path in paths.items():
        if not is_running:
            file_systems.mount(path, SCRATCH / key, ["ro", "nodev", "nosuid", "noatime"])
        elif os.path.isdir(path) or file_systems.mounted_device(path):
            file_systems.mount_again(path, SCRATCH / key)
        else:
            raise TaskFailed("The container has stopped.")
    os.chdir(SCRATCH)


def _place(config: GuestConfig, key: str) -> str:
    return "" if key == "rootfs" else mount_point_of(config.main[key])


def _excluded(config: GuestConfig, paths: dict[str, str], left_out: list[str], anchor: str) -> Iterator[str]:
    """A pattern that begins with a slash is a path in the container; it gets `anchor` and its volume's key."""
    yield from (each for each in left_out if not each.startswith("/"))
    for key in paths:
        place = _place(config, key)
        for pattern in (*left_out, f"{place}/lost+found", *(name[1:] for name in SETTINGS.values())):
            if pattern.startswith(f"{place}/"):
                yield f"{anchor}{key}{pattern.removeprefix(place).rstrip('/')}"


ACTS: dict[str, Callable[..., Any]] = {"stage": stage, "pack": pack, "unpack": unpack}


def main(act: str) -> None:
    given = json.load(sys.stdin)
    try:
        ACTS[act](**given | {"config": parse(given["config"].encode(), Kind.CONTAINER)})
    except QuireError as error:
        sys.exit(error.message)
    except OSError as error:
        sys.exit(f"{error.filename or act}: {error.strerror}.")


if __name__ == "__main__":
    main(sys.argv[1])
