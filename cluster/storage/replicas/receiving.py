"""Replicas on their target, in `images/copies/<guest>/<image>/<generation>`, where volume lists do not show them.

The store decides which generation is current (`counting`). Changes to it wait in a patch file,
`<generation>.from.<base>`, until the store names the new one. Applying a patch can be interrupted and repeated.
"""

from __future__ import annotations

import base64
import contextlib
import fcntl
import itertools
import os
import shutil
import struct
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO

from cluster.errors import Conflict, NotFound, QuireError
from cluster.message import Message
from cluster.storage import durable, images, names
from cluster.storage.headers import HEAD_BYTES, read_head
from cluster.storage.replicas import chunks
from cluster.storage.replicas.chunks import CHUNK_BYTES, Frame
from cluster.storage.replicas.disks import Disk, check_room, open_image

FOLDER = "copies"
STALE = "stale"  # in place of a generation: the disk from before a failover, unchanged until a sync is committed
IMAGE_MODE = 0o640
FLUSH_BYTES = 256 << 20  # so that the last flush is no longer than any other
_SNAPSHOTS = struct.Struct(">60xI")  # how many a qcow2 has


@dataclass(frozen=True, slots=True)
class ReplicaDisk:
    """`images` is the storage's image directory. `base` is the generation that the next one builds on, if any."""

    images: str
    guest: int
    file: str
    size: int = 0
    base: str = ""

    @property
    def folder(self) -> Path:
        return Path(self.images, FOLDER, str(self.guest), self.file)

    @property
    def place(self) -> Path:
        """Its path as a regular volume."""
        return Path(self.images, str(self.guest), self.file)

    @property
    def format(self) -> str:
        return names.format_of_image(self.file)


def prepare(disks: Sequence[ReplicaDisk], held: Sequence[ReplicaDisk], counting: str, generation: str) -> list[str]:
    """Returns the base generation of each disk. `held` are the disks of the current generation."""
    with locked([*disks, *held]):
        whole = set()
        for disk in held:
            with contextlib.suppress(QuireError, OSError):  # a new one is made beside it
                _settle(disk, counting)
                whole.add(disk.folder)
        for disk in disks:
            disk.folder.mkdir(exist_ok=True)
            check_room(disk.folder)
        bases = [_base_of(disk, counting, is_whole=disk.folder in whole) for disk in disks]
        for disk in disks:
            mark_of(disk.images, disk.guest, disk.file, generation).touch()
        return bases


def mark_of(images_folder: str, guest: int, file: str, generation: str) -> Path:
    """A source that sees this file shares the storage with its target."""
    return ReplicaDisk(images_folder, guest, file).folder / f"{generation}.mark"


def _base_of(disk: ReplicaDisk, counting: str, *, is_whole: bool) -> str:
    """The current generation, else a partial first transfer or the guest's former disk. Deletes the other files."""
    others = [each for each in disk.folder.iterdir() if each.name.partition(".")[0] != counting]
    is_counted = is_whole or len(others) != len(list(disk.folder.iterdir()))
    own = [each for each in others if not (disk.place.exists() and each.samefile(disk.place))]  # see `place`
    usable = [disk.folder / counting] if is_whole else [] if is_counted else own
    base = next((each for each in usable if "." not in each.name and 0 <= _size_of(each, disk) <= disk.size), None)
    for each in others:
        if each != base:
            each.unlink()
    return base.name if base else ""


def digests(disk: ReplicaDisk, first: int, count: int) -> str:
    """Of `count` chunks of its base, in base64. Raises Unavailable if the image is damaged."""
    if first == 0 and disk.format != "raw":  # with damaged metadata it may read correctly, until it is written
        with locked([disk]):
            images.check(disk.folder / disk.base, disk.format)
    found = bytearray(count * chunks.DIGEST_BYTES)
    with locked([disk]), contextlib.closing(open_image(str(disk.folder / disk.base), disk.format)) as image:
        for number in itertools.takewhile(lambda number: number < first + count, chunks.numbers(image.data())):
            if number >= first:
                offset, at = number * CHUNK_BYTES, (number - first) * chunks.DIGEST_BYTES
                chunk = image.read(offset, min(CHUNK_BYTES, image.size - offset))
                found[at : at + chunks.DIGEST_BYTES] = chunks.digest(chunk)
    return base64.b64encode(found).decode()


def receive(disks: Sequence[ReplicaDisk], counting: str, generation: str, stream: BinaryIO) -> None:
    """Receives everything that `settle` needs for this generation. The current generation is not modified."""
    with locked(disks):
        try:
            _receive(disks, counting, generation, stream)
        except BaseException as error:
            for disk in disks:
                _patch(disk, generation).unlink(missing_ok=True)
                mark_of(disk.images, disk.guest, disk.file, generation).unlink(missing_ok=True)
                if not isinstance(error, chunks.Truncated):  # else a first copy goes on where it was cut
                    (disk.folder / generation).unlink(missing_ok=True)
            raise


def _receive(disks: Sequence[ReplicaDisk], counting: str, generation: str, stream: BinaryIO) -> None:
    with contextlib.ExitStack() as opened:
        sinks = [opened.enter_context(contextlib.closing(_sink(disk, counting, generation))) for disk in disks]
        unflushed = 0
        for frame in chunks.frames(stream):
            check_room(disks[frame[1]].folder)
            write_frame(sinks[frame[1]], frame)
            if (unflushed := unflushed + len(frame[4])) >= FLUSH_BYTES:
                unflushed = 0
                sinks[frame[1]].flush()
        for sink in sinks:
            if isinstance(sink, _Patch):
                sink.end()
            sink.flush()
    for disk in disks:
        waiting = (_patch(each, generation) for each in disks if each.images == disk.images)
        check_room(disk.folder, sum(each.stat().st_size for each in waiting if each.exists()))
        for folder in (disk.folder, *disk.folder.parents[:3]):
            durable.flush(folder)


class _Patch:
    def __init__(self, path: Path) -> None:
        self._file = os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, IMAGE_MODE), "wb")

    def write(self, offset: int, data: bytes) -> None:
        self._file.write(chunks.HEAD.pack(chunks.DATA, 0, offset, len(data)) + data)

    def zero(self, offset: int, length: int) -> None:
        self._file.write(chunks.HEAD.pack(chunks.ZERO, 0, offset, length))

    def end(self) -> None:
        self._file.write(chunks.mark(chunks.END))

    def flush(self) -> None:
        self._file.flush()
        os.fsync(self._file.fileno())

    def close(self) -> None:
        self._file.close()


def _sink(disk: ReplicaDisk, counting: str, generation: str) -> Disk | _Patch:
    path = disk.folder / generation
    if disk.base and disk.base in (counting, STALE):
        return _Patch(_patch(disk, generation))
    if disk.base:
        (disk.folder / disk.base).rename(path)
    else:
        path.touch(IMAGE_MODE)
        if disk.format != "raw":
            images.create(path, disk.format, disk.size)
    _grow(path, disk)
    return open_image(str(path), disk.format, writable=True)


def write_frame(sink: Disk | _Patch, frame: Frame) -> None:
    kind, _, offset, length, data = frame
    if kind == chunks.DATA:
        sink.write(offset, data)
    else:
        sink.zero(offset, length)


def settle(disks: Sequence[ReplicaDisk], generation: str) -> None:
    """Builds the generation that the store now names, and deletes the guest's other replica files on these storages."""
    with locked(disks):
        for disk in disks:
            _settle(disk, generation)
        wanted = {disk.folder for disk in disks}
        for other in {each for folder in wanted for each in folder.parent.iterdir()} - wanted:
            shutil.rmtree(other)


def _settle(disk: ReplicaDisk, generation: str) -> None:
    path = disk.folder / generation
    for patch in [] if path.exists() else disk.folder.glob(f"{generation}.from.*"):
        base = patch.with_name(patch.name.rpartition(".")[2])
        if _size_of(base, disk) >= 0:
            _grow(base, disk)
            _apply(patch, base, disk.format)
            base.rename(path)
            durable.flush(disk.folder)
    if _size_of(path, disk) != disk.size:
        raise NotFound(
            Message("The replica of {file} is missing or damaged in {folder}.", file=disk.file, folder=disk.folder)
        )
    for other in disk.folder.iterdir():
        if other != path:
            other.unlink()


def _apply(patch: Path, base: Path, format: str) -> None:
    if patch.stat().st_size > chunks.HEAD.size:
        with patch.open("rb") as stream, contextlib.closing(open_image(str(base), format, writable=True)) as image:
            for frame in chunks.frames(stream):
                write_frame(image, frame)
            image.flush()


def place(disks: Sequence[ReplicaDisk], generation: str) -> list[str]:
    """Links the replica as the guest's volumes; it stays until `remove`. Returns the new paths of displaced files."""
    settle(disks, generation)
    return link(disks, generation)


def link(disks: Sequence[ReplicaDisk], generation: str) -> list[str]:
    moved = []
    with locked(disks):
        for disk in disks:
            if disk.place.exists() and not disk.place.samefile(disk.folder / generation):
                moved.append(_set_aside(disk))
            if not disk.place.exists():
                disk.place.parent.mkdir(mode=0o755, exist_ok=True)
                disk.place.hardlink_to(disk.folder / generation)
            durable.flush(disk.place.parent)
            durable.flush(Path(disk.images))
    return moved


def retire(disks: Sequence[ReplicaDisk], *, reuse: bool, generation: str = "") -> list[str]:
    """Removes the volumes of a guest that has left this node. With `reuse` they become the base of its next replica,
    unless they have snapshots or a backing file. Returns the new paths of the others."""
    moved = []
    with locked(disks):
        for disk in (each for each in disks if each.place.exists()):
            # The next sync would overwrite the volume through a link that `place` has left.
            for link in filter(disk.place.samefile, list(disk.folder.glob("*"))):
                link.unlink()
                durable.flush(disk.folder)
            if reuse and _stands_alone(disk):
                disk.folder.mkdir(exist_ok=True)
                disk.place.replace(disk.folder / (generation or STALE))
                durable.flush(disk.folder, *disk.folder.parents[:3], disk.place.parent)
            else:
                moved.append(_set_aside(disk))
            with contextlib.suppress(OSError):  # the guest has other images there
                disk.place.parent.rmdir()
    return moved


def restore(images_folder: str, guest: int) -> list[str]:
    """Undoes `retire` for the disks that no sync has replaced. Returns lines for the log."""
    any_disk, report = ReplicaDisk(images_folder, guest, "any"), []
    with locked([any_disk]):
        for former in sorted(any_disk.folder.parent.glob(f"*/{STALE}")):
            volume = ReplicaDisk(images_folder, guest, former.parent.name).place
            volume.parent.mkdir(mode=0o755, exist_ok=True)
            durable.flush(Path(images_folder))
            durable.rename(former, path := _stale_name(volume) if volume.exists() else volume)
            report.append(f"A former disk of guest {guest} was restored as {path}.")
    return report


def guests(images_folder: str) -> list[int]:
    """The guests with complete or partial replicas on a storage."""
    folder = Path(images_folder, FOLDER)
    return [int(each.name) for each in folder.iterdir() if each.name.isdecimal()] if folder.is_dir() else []


def remove(images_folder: str, guest: int) -> None:
    disk = ReplicaDisk(images_folder, guest, "any")
    with locked([disk]):
        shutil.rmtree(disk.folder.parent)


def _set_aside(disk: ReplicaDisk) -> str:
    """Renames the volume to a name that no guest uses."""
    durable.rename(disk.place, aside := _stale_name(disk.place))
    return str(aside)


def _stale_name(volume: Path) -> Path:
    others = (volume.with_stem(f"{volume.stem}-stale-{number}") for number in itertools.count())
    return next(each for each in others if not os.path.lexists(each))


def _stands_alone(disk: ReplicaDisk) -> bool:
    with disk.place.open("rb") as file:
        start = file.read(HEAD_BYTES)
    head = read_head(disk.format, start)
    if disk.format == "raw" or head is None or head.leans:
        return disk.format == "raw"
    return disk.format != "qcow2" or not _SNAPSHOTS.unpack_from(start)[0]


def _patch(disk: ReplicaDisk, generation: str) -> Path:
    return disk.folder / f"{generation}.from.{disk.base}"


def _size_of(path: Path, disk: ReplicaDisk) -> int:
    """The virtual size; -1 if the file is missing or not an image."""
    if not path.is_file():
        return -1
    if disk.format == "raw":
        return path.stat().st_size
    with path.open("rb") as file:
        head = read_head(disk.format, file.read(HEAD_BYTES))
    return head.size if head else -1


def _grow(path: Path, disk: ReplicaDisk) -> None:
    size = _size_of(path, disk)
    if size > disk.size:
        raise Conflict(f"The replica of {disk.file} is larger than the disk.")
    if size < disk.size and disk.format == "raw":
        with path.open("r+b") as file:
            file.truncate(disk.size)
            os.fsync(file.fileno())
    elif size < disk.size:
        images.resize(path, disk.format, disk.size)


@contextlib.contextmanager
def locked(disks: Sequence[ReplicaDisk]) -> Iterator[None]:
    """A worker of the previous daemon may still be running."""
    with contextlib.ExitStack() as opened:
        for folder in sorted({disk.folder.parent.resolve() for disk in disks}):
            folder.parent.parent.mkdir(mode=0o755, exist_ok=True)
            folder.parent.mkdir(mode=0o700, exist_ok=True)
            folder.mkdir(exist_ok=True)
            opened.callback(os.close, descriptor := os.open(folder, os.O_RDONLY))
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
