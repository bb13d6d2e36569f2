"""What can be done with the volumes of a storage, of whatever type: the one interface, and how it is called by name.

Every method may take as long as the storage does, so the daemon calls none of them itself: `worker.py` does, in a
process of its own. Implemented by `directory.py` for files, `pools/volumes.py` for pools, and `simulated.py`.
`kinds.py` says what each type can do, and `tests/storage/contract.py` checks every implementation.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, is_dataclass
from typing import Any, Protocol

from cluster.errors import Conflict, InvalidInput
from cluster.guests.source import Source
from cluster.storage.names import format_of_image

DUMP_BYTES_MAX = 16 << 20
UNKNOWN = -1  # the `used` of a listed volume, if it would take long to find out


@dataclass(frozen=True, slots=True)
class Volume:
    """`size` is what a guest sees, `used` what it takes, both in bytes; `parent` is the file that a linked clone is
    made over, as written in it. The rest is of backups: `kind` of the guest, the first line of the notes, and
    in `damaged` why it cannot be restored."""

    name: str
    content: str
    format: str
    size: int
    used: int
    made_s: int
    guest: int | None = None
    parent: str = ""
    notes: str = ""
    protected: bool = False
    kind: str = ""
    damaged: str = ""


class Volumes(Protocol):
    """All raise Unavailable where the storage cannot be reached, and InvalidInput for a name that is none.

    A volume that is created, filled or renamed is on disk, with its directory, when the method returns.
    """

    def list(self, content: str = "", guest: int | None = None) -> list[Volume]:
        """By name; only of that content, and of that guest, where said."""

    def look(self, name: str) -> tuple[Volume, str]:
        """With all of its notes, and its path. Raises NotFound."""

    def attach(self, name: str, snapshot: str = "", device: bool = False) -> Source:
        """Make a volume usable on this node. With `device`, the path is one that the kernel can mount. Idempotent.

        `snapshot` attaches a temporary copy of that snapshot of a pool volume. Raises NotFound."""

    def detach(self, name: str, snapshot: str = "") -> None:
        """Release what `attach` has set up, unless it is in use."""

    def is_among(self, name: str, paths: Sequence[str]) -> bool:
        """Whether one of these paths leads to the volume's file."""

    def measure(self, path: str, format: str) -> tuple[int, int]:
        """`size` and `used` of an image anywhere on the host. Raises InvalidInput for one that needs another file."""

    def allocate(self, guest: int, size: int, format: str, name: str = "") -> str:
        """A new empty image of `size` bytes; → its name. Raises Conflict when it is there."""

    def copy(
        self,
        guest: int,
        source: str,
        source_format: str,
        format: str,
        size: int = 0,
        name: str = "",
        snapshot: str = "",
        limit_kib_s: int = 0,
    ) -> str:
        """A new image with the content of the file at `source`, or of its `snapshot`, grown to `size` where that is
        more; → its name. `source_format` is given only for a guest's own disk. Without it the source is untrusted:
        its format is detected, and it is unpacked and converted in the sandbox (`untrusted.py`)."""

    def duplicate(self, guest: int, source: str, name: str, limit_kib_s: int = 0) -> str:
        """A raw image with the bytes of the one at `source`, sharing its blocks where the storage can; → its name."""

    def shares_blocks(self, source: str) -> bool:
        """Would `duplicate` of that image be done in a moment?"""

    def link(self, guest: int, base: str, name: str = "") -> str:
        """A new image over a template's; → its name."""

    def resize(self, name: str, size: int) -> None:
        """Of an image that no machine has open. Raises NotFound."""

    def snapshot(self, name: str, act: str, snapshot: str) -> None:
        """`act`: create, apply or delete. No VM may have a file open, or a pool volume that is rolled back. Raises
        NotFound, InvalidInput, Conflict."""

    def snapshot_names(self, name: str) -> Sequence[str]:
        """The snapshots of a volume, oldest first. Raises NotFound."""

    def snapshot_sizes(self, name: str) -> Mapping[str, int]:
        """The bytes that only each snapshot uses. Empty if the storage cannot report them. Raises NotFound."""

    def hand_over(self, name: str, guest: int, file: str = "") -> str:
        """Give an image that no VM has open to another guest, as `file` or under a free name; → its new name. Raises
        Conflict rather than overwrite a file."""

    def rename(self, name: str, file: str) -> None:
        """Change the last part of the name of an image that no VM has open. Its snapshots and linked clones follow.

        Repeating an interrupted call completes it, and a call with the names exchanged undoes it. Raises NotFound if
        neither name exists, and Conflict rather than overwrite a volume."""

    def become_base(self, name: str) -> str:
        """The image of a template, which is never written again; → its new name. Twice is as good as once. Raises
        Conflict rather than overwrite a file."""

    def unprotect(self, name: str) -> None:
        """Make a base image without linked clones writable again. The next `link` clones its content at that time."""

    def read(self, name: str) -> str:
        """The text of a snippet. Raises NotFound, InvalidInput for anything else."""

    def dump(self, name: str) -> str:
        """The content of a small image in base64, without trailing zeros. A VM may have a raw one open. Raises
        NotFound."""

    def fill(self, name: str, data: str) -> None:
        """Write `data`, in base64, to the beginning of an image. A VM may have a raw one open. Raises NotFound."""

    def digest(self, name: str, algorithm: str) -> str:
        """The checksum of a file, in hexadecimal. Raises NotFound."""

    def extents(self, name: str) -> Sequence[str]:
        """The files that a VMDK descriptor needs beside it; none for any other file. Raises NotFound."""

    def appliance(self, name: str) -> dict[str, Any]:
        """The VM that an OVA, OVF or VMX file describes, as `import-metadata`. Raises NotFound."""

    def free(self, name: str) -> Sequence[str] | None:
        """A pool returns the snapshots, as `@NAME`, and the child datasets that it deleted with the volume.

        Raises NotFound, Conflict for one that is protected, or that others are clones of."""

    def describe(self, name: str, notes: str | None, protected: bool | None) -> None:
        """Of a backup; None leaves it. Raises NotFound."""

    def take(
        self,
        source: str,
        content: str,
        file: str,
        start: int = 0,
        size: int = -1,
        checksum: str = "",
        algorithm: str = "",
        existing: str = "refuse",
        unpack: bool = False,
        verbatim: bool = False,
    ) -> str:
        """Store `size` bytes from `start` on of the file at `source`; → the volume's name. Raises InvalidInput.

        `existing` decides about a different file of the same name: `refuse` raises Conflict, `rename` numbers the new
        file, and `replace` overwrites, unless the name had to be changed. `unpack` decompresses the file after its
        checksum is verified. `verbatim` keeps name and bytes, for a copy from another node.
        """


def not_a_backup() -> InvalidInput:
    return InvalidInput("Only backups can have notes or protection.", fields={"volume": "must be a backup"})


def snapshot_exists(volume: str, snapshot: str) -> Conflict:
    return Conflict(f"volume '{volume}' already has a snapshot '{snapshot}'")


def check_extension(file: str, format: str) -> None:
    if format_of_image(file) != format:
        raise InvalidInput("The file name does not match the format.", fields={"filename": f"must end in .{format}"})


ACTS = (
    "list", "look", "allocate", "copy", "link", "resize", "snapshot", "hand_over", "become_base", "read", "fill",
    "free", "describe", "take", "measure", "is_among", "duplicate", "shares_blocks", "snapshot_names", "dump",
    "digest", "extents", "attach", "detach", "appliance", "snapshot_sizes", "rename", "unprotect",
)  # fmt: skip
POOL_ACTS = (  # of the classes in `pools/`
    "usage", "release_idle", "note_clients", "fence", "finish_receiving", "drop_snapshots", "begin_replication",
    "settle_replicas", "activate_replica", "replica_guests", "set_aside", "foreign_data", "properties",
    "defer_properties", "rewind_replica", "replica_snapshots", "replication_base", "matching_replicas",
    "prune_generations", "demote", "restore_former", "replication_history", "replica_histories", "name_received",
    "guest_snapshots", "prune_states", "activate_states", "demote_states", "prune_snapshots",
)  # fmt: skip


def act(volumes: Volumes, name: str, given: Mapping[str, Any]) -> Any:
    """One of `ACTS`, by its name; the answer as plain values."""
    assert name in ACTS or name in POOL_ACTS
    answer = getattr(volumes, name)(**given)
    if name == "look":
        return {**asdict(answer[0]), "path": answer[1]}
    if name == "list":
        return [asdict(each) for each in answer]
    return asdict(answer) if is_dataclass(answer) and not isinstance(answer, type) else answer
