"""Writes and reads container backups: tars that begin with the config, in Proxmox VE's format."""

from __future__ import annotations

import contextlib
import json
import os
import posixpath
import subprocess
import sys
import tarfile
import time
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import IO, Any

from cluster.errors import TaskFailed
from cluster.message import Message
from cluster.process.blocking import output
from cluster.process.streaming import running

SETTINGS = {"config": "./etc/vzdump/pct.conf", "firewall": "./etc/vzdump/pct.fw"}
SETTINGS_BYTES_MAX = 1 << 20
PIECE_BYTES, FLUSH_BYTES = 1 << 20, 64 << 20
UNPACKERS = {b"\x28\xb5\x2f\xfd": "zstd", b"\x1f\x8b": "gzip", b"\x89LZO": "lzop", b"BZh": "bzip2"}
DOES_NOT_FIT = Message("The backup does not fit: give the container a larger disk.")
_TREES = (sys.executable, "-S", "-P", "-m", "cluster.backup.archives.trees")


def on_tree(act: str, **given: Any) -> None:
    """Runs an operation of `trees.py` that has no output."""
    try:
        output(*_TREES, act, given=json.dumps(given).encode())
    except TaskFailed as error:  # standard error carries no template
        raise TaskFailed(DOES_NOT_FIT if error.message == DOES_NOT_FIT else error.message) from None


def write(target: Path, texts: Mapping[str, str], tree: Mapping[str, Any], packer: list[str], limit_kib_s: int) -> None:
    """`tree` is what `trees.pack` takes. This process alone waits for the target, and it has nothing mounted."""
    streams: dict[str, Any] = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0}
    with target.open("xb") as file, ThreadPoolExecutor(1) as beside, running(packer, **streams) as packing:
        fed = beside.submit(_feed, packing.stdin, texts, tree)
        done, flushed, began_s = 0, 0, time.monotonic()
        while piece := packing.stdout.read(PIECE_BYTES):
            done += file.write(piece)
            if done - flushed >= FLUSH_BYTES:  # or it would pile up in the host's cache
                os.fdatasync(file.fileno())
                flushed = done
            if limit_kib_s:
                time.sleep(max(done / (limit_kib_s << 10) - (time.monotonic() - began_s), 0))
        fed.result()


def _feed(stream: IO[bytes], texts: Mapping[str, str], tree: Mapping[str, Any]) -> None:
    with stream:
        for part, name in SETTINGS.items():
            if data := texts[part].encode():
                head = tarfile.TarInfo(name)
                head.size, head.mtime = len(data), int(time.time())
                stream.write(head.tobuf() + data + bytes(-len(data) % tarfile.BLOCKSIZE))
        if not tree["paths"]:  # a simulated container has no files
            stream.write(bytes(tarfile.RECORDSIZE))
            return
        with running([*_TREES, "pack"], stdin=subprocess.PIPE, stdout=stream) as process:
            process.communicate(json.dumps(tree).encode())


def unpacker_of(archive: Path) -> list[str]:
    """By its first bytes."""
    with archive.open("rb") as file:
        head = file.read(4)
    program = next((name for magic, name in UNPACKERS.items() if head.startswith(magic)), "")
    return [*((program, "-d", "-c") if program else ("cat",)), "--", str(archive)]


def read_through(archive: Path) -> None:
    """Raises TaskFailed unless it decompresses. The end of an uncompressed one is checked without this."""
    if (command := unpacker_of(archive))[0] != "cat":
        with running(command, stdout=subprocess.DEVNULL) as process:
            process.wait()


def settings(archive: Path) -> dict[str, str]:
    """Only what stands before the container's own files counts."""
    with running(unpacker_of(archive), stdout=subprocess.PIPE, is_needed_whole=False) as process:
        return settings_in(process.stdout)


def settings_in(stream: IO[bytes]) -> dict[str, str]:
    found, parts = {"config": "", "firewall": ""}, {normalized_path(name): part for part, name in SETTINGS.items()}
    for member, tar in members_of(stream):
        part = parts.get(normalized_path(member.name))
        if part is None or not member.isreg() or member.size > SETTINGS_BYTES_MAX:
            break
        found[part] = _content(tar, member).read().decode(errors="replace")
    if not found["config"]:
        raise TaskFailed("This is not a container backup: it does not begin with etc/vzdump/pct.conf.")
    return found


def members_of(stream: IO[bytes]) -> Iterator[tuple[tarfile.TarInfo, tarfile.TarFile]]:
    with _as_damage(), tarfile.open(fileobj=stream, mode="r|", bufsize=64 << 10) as tar:
        while member := tar.next():
            tar.members.clear()  # type: ignore[attr-defined]  # there may be millions
            if "GNU.sparse.realsize" in member.pax_headers:
                _correct_sparse(member, tar)
            yield member, tar


def _correct_sparse(member: tarfile.TarInfo, tar: tarfile.TarFile) -> None:
    """`tarfile` misreads GNU tar's sparse members if they have a long name, or more than 8 GiB of data."""
    stored: Any = member.sparse or ()
    size = sum(max(length, 0) for _, length in stored)
    member.name = member.pax_headers.get("GNU.sparse.name", member.name)
    member.size = int(member.pax_headers["GNU.sparse.realsize"])
    tar.offset = member.offset_data + size + -size % tarfile.BLOCKSIZE


@contextlib.contextmanager
def _as_damage() -> Iterator[None]:
    try:
        yield
    except (tarfile.TarError, ValueError) as error:
        raise TaskFailed(f"The backup cannot be read: {error}.") from None


def _content(tar: tarfile.TarFile, member: tarfile.TarInfo) -> IO[bytes]:
    content = tar.extractfile(member)
    assert content is not None
    return content


def normalized_path(name: str) -> str:
    return posixpath.normpath(f"/{name.lstrip('/')}")
