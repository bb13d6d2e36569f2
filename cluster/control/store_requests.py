"""Requests about the configuration store: files, history, discarded changes, export and import.

A `revision` is `[epoch, index]` in a response, and "epoch.index" or the index alone in a request. A `digest` is a
SHA-1 in hex. A `door` is the entry point of a change: api, cli or page.
"""

from __future__ import annotations

from typing import Literal, NotRequired, TypedDict

from cluster.control.request import Request
from cluster.store.quarantine import Quarantined


class ReadPoint(TypedDict):
    point: str  # for `StorePoint.seen`
    revision: list[int]
    stale: bool  # this node may be missing writes of other nodes
    reason: str


class FileContent(TypedDict):
    path: str
    data: bytes
    revision: list[int]
    version: int
    digest: str
    mtime_s: int
    writer: int


class DirectoryEntry(TypedDict):
    name: str
    type: Literal["file", "dir"]
    size: int
    mtime_s: int
    version: int
    inode: int  # of a lock: its fencing token


class Written(TypedDict):
    revision: list[int]


class SyntaxNote(TypedDict):
    line: int  # 0 for the whole file
    sentence: str


class SyntaxReport(TypedDict):
    grammar: str  # empty if the file has none
    errors: list[SyntaxNote]
    warnings: list[SyntaxNote]


class ChangedPath(TypedDict):
    path: str
    kind: str


class Origin(TypedDict):
    """Who made a change, and where."""

    revision: list[int]
    user: str
    door: str
    node: str
    node_id: int


class HistoryEntry(Origin):
    time_s: float
    paths: list[ChangedPath]
    held: bool  # the content before and after the change is still available


class HistoryPage(TypedDict):
    changes: list[HistoryEntry]
    more: bool
    first: list[int]  # the oldest revision whose content is available


class PastContent(TypedDict):
    path: str
    revision: list[int]
    kind: str  # file, dir or absent
    data: bytes | None
    digest: str


class Diff(TypedDict):
    path: str
    older: str
    newer: str
    lines: list[str]  # unified format
    binary: bool


class Skipped(TypedDict):
    """A file, or a part of it, that a restore leaves as it is."""

    path: str
    reason: str


class Returning(TypedDict):
    """Access that a restore gives back."""

    kind: Literal["user", "token", "permission"]
    name: str  # the user, the token, or who gets the permission
    description: str


class Restored(TypedDict):
    revision: list[int] | None  # None if nothing was written
    paths: list[str]
    deleted: list[str]  # among `paths`
    skipped: list[Skipped]
    returning: list[Returning]
    warnings: list[str]
    plan: str  # a digest of `paths` and `returning`


class ChangeOutcome(TypedDict):
    request_id: str
    outcome: Literal["ok", "failed", "unknown"]
    revision: list[int] | None
    message: str


class DiscardedOperation(TypedDict):
    what: str
    path: str
    size: int
    data: NotRequired[bytes | None]  # only from StoreConflict


class DiscardedChange(Origin):
    id: str
    time_s: int  # when it was discarded
    made_s: float
    operations: list[DiscardedOperation]


class Verification(TypedDict):
    ok: bool
    revision: list[int]
    digest: str
    entries: int
    findings: list[str]


class ScrubReport(TypedDict):
    time_s: float  # when the scrub ended
    took_s: float
    rows: int
    findings: list[str]


class ReplicaHealth(TypedDict):
    trouble: str
    scrub: ScrubReport | None
    quarantine: list[Quarantined]


class ExchangeFolder(TypedDict):
    folder: str


class Exported(TypedDict):
    file: str
    entries: int
    revision: list[int]


class Imported(TypedDict):
    entries: int
    bytes: int
    backup: str  # the path of the replaced store; empty after a dry run
    notes: list[str]
    time: int  # of the last change in the file


class Rescued(Imported):
    guests: dict[str, str]  # guest ID → its former node


class StorePoint(Request[ReadPoint], tag="store.point"):
    """This node's committed position. Later reads are at least as new. Raises Unavailable, NoQuorum or Busy: retry.

    `seen` waits up to a second for a point from any node. `consistent` waits for every acknowledged write."""

    seen: str = ""
    consistent: bool = False


class StoreRead(Request[FileContent], tag="store.read"):
    path: str
    user: str = "root@pam"


class StoreList(Request[list[DirectoryEntry]], tag="store.list"):
    """The entries that `user` may see."""

    path: str = ""
    user: str = "root@pam"


class StoreWrite(Request[Written], tag="store.write"):
    """Creates or replaces a file. `check` refuses content that StoreCheck reports errors in.

    The file must have `digest` (empty: must not exist), and `lock` (below `priv/lock/`) must still have `token`;
    otherwise raises StoreRefusal with ESTALE. Also raises NoQuorum and OutcomeUnknown."""

    path: str
    data: bytes
    digest: str | None = None
    request_id: str | None = None
    user: str = "root@pam"
    timeout_s: float = 10.0
    door: str = "api"
    check: bool = False
    lock: str | None = None
    token: int = 0


class StoreCheck(Request[SyntaxReport], tag="store.check"):
    """Validates `data` as the content of `path`."""

    path: str
    data: bytes
    user: str = "root@pam"


class StoreHistory(Request[HistoryPage], tag="store.history"):
    """The changes at and below `path` with an index less than `before`, newest first."""

    path: str = ""
    limit: int = 50
    before: int | None = None
    user: str = "root@pam"


class StoreShow(Request[PastContent], tag="store.show"):
    """`path` right after `revision`. Raises NotHeld if the revision is too old."""

    path: str
    revision: str
    user: str = "root@pam"


class StoreDiff(Request[Diff], tag="store.diff"):
    """`newer` defaults to the current revision, and `older` to the one before `newer`."""

    path: str
    older: str = ""
    newer: str = ""
    user: str = "root@pam"


class StoreRestore(Request[Restored], tag="store.restore"):
    """Restores the settings at and below `path` to `revision`, in one change. The empty path is the whole tree.

    Raises Conflict if `path` is a file that cannot be restored, and Changed unless `plan` is that of a dry run now."""

    path: str
    revision: str
    digest: str | None = None
    request_id: str | None = None
    user: str = "root@pam"
    timeout_s: float = 10.0
    door: str = "api"
    dry_run: bool = False
    plan: str = ""


class StoreOutcome(Request[ChangeOutcome], tag="store.outcome"):
    """The outcome of a change that was requested on any node in the last 24 hours.

    A failed change has no effect and never will; its revision, if any, is where it was refused. An unknown one may
    still be in progress, and is safe to retry with the same ID."""

    request_id: str


class StoreConflicts(Request[list[DiscardedChange]], tag="store.conflicts"):
    """The changes that this node had and the cluster discarded, newest first."""

    limit: int = 100
    user: str = "root@pam"


class StoreConflict(Request[DiscardedChange], tag="store.conflict"):
    id: str
    user: str = "root@pam"


class StoreConflictRestore(Request[Restored], tag="store.conflict-restore"):
    """Writes the settings of a discarded change as `user`, by the rules of StoreRestore."""

    id: str
    request_id: str | None = None
    user: str = "root@pam"
    timeout_s: float = 10.0
    door: str = "api"
    dry_run: bool = False
    plan: str = ""


class StoreVerify(Request[Verification], tag="store.verify"):
    pass


class StoreHealth(Request[ReplicaHealth], tag="store.health"):
    """With `scrub`, the whole store is read and verified first."""

    scrub: bool = False


class StoreExchange(Request[ExchangeFolder], tag="store.exchange"):
    """The directory that StoreExport writes to and StoreImport reads from."""

    user: str = "root@pam"


class StoreExport(Request[Exported], tag="store.export"):
    """Writes the tree as a Proxmox VE config.db."""

    user: str = "root@pam"


class StoreImport(Request[Imported], tag="store.import"):
    """Replaces a standalone node's store with the config.db `name` in the exchange directory. Unless the store is
    that of a new node, this needs `force`."""

    name: str
    force: bool = False
    dry_run: bool = False
    user: str = "root@pam"
