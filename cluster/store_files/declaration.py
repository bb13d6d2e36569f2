"""What is declared about a file in the store."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, auto
from functools import cache

from cluster.store_files.masks import Secrets
from cluster.store_files.node_references import NodeReferences

_WILDCARDS = {"{node}": "(?P<node>[^/]+)", "{guest}": "(?P<guest>[0-9]{1,10})", "*": "[^/]+", "**": ".+"}


class Readers(Enum):
    """Who may read a file through the API. The value lists the ACL paths and privileges that are all required."""

    ROOT = None
    USERS = frozenset[tuple[str, str]]()  # Python 3.11.2 loses an empty tuple as the value of a member
    AUDITORS = (("/", "Sys.Audit"),)
    NODE = (("/nodes/{node}", "Sys.Audit"),)  # or on /, as in Proxmox VE
    GUEST = (("/", "Sys.Audit"), ("/vms/{guest}", "VM.Audit"))
    ALL_GUESTS = (("/", "Sys.Audit"), ("/vms", "VM.Audit"))


class Join(Enum):
    """What happens to the file of a node that joins with `--import`."""

    IGNORE = auto()  # generated or transient, so the plan does not mention it
    DROP = auto()
    COPY = auto()  # under another name if the cluster has a different file
    GUEST = auto()  # gets a free ID, and follows renamed storages and mappings
    WITH_GUEST = auto()  # follows its guest's ID and renamed storages
    TRASH = auto()  # follows renamed storages and mappings
    STORAGES = auto()  # merged
    WITH_STORAGE = auto()  # follows its storage's name
    MAPPINGS = auto()  # merged


class Rescue(Enum):
    """What `quire rescue` does with the file. In another node's directory, KEEP means SET_ASIDE."""

    KEEP = auto()
    GUEST = auto()  # moves to the rescuing node
    SET_ASIDE = auto()
    SET_ASIDE_WITH_NOTE = auto()
    DROP = auto()


class Restore(Enum):
    """What a restore from the history, or a reapplied change, does with the file. The rules are in `restore/`."""

    SETTINGS = auto()  # gets its earlier content
    CREDENTIALS = auto()  # never: it may have been revoked
    STATE = auto()  # never: it records what happened outside the store
    GUEST = auto()  # the settings, where the guest is now
    WITH_GUEST = auto()  # if the ID still belongs to the same guest
    USERS = auto()  # without making a credential valid again
    STORAGES = auto()  # these six: each entry only together with its own secret
    REALMS = auto()
    ALERTS = auto()
    METRIC_SERVERS = auto()
    FENCE_DEVICES = auto()
    ENTRIES = auto()
    OPTIONS = auto()  # except those whose secret has changed
    HA_RESOURCES = auto()  # without the requested states
    REPLICATION = auto()  # the options of the existing jobs
    COROSYNC = auto()  # only by name, and without the membership
    CEPH = auto()  # of a deployed cluster only by name, and without the daemons


class Deletion(Enum):
    """What happens to a file with `{guest}` in its path when that guest is deleted."""

    CONFIG = auto()  # moves to the trash
    TRASH = auto()  # moves to the trash beside the config, and keeps its extension
    DELETE = auto()
    KEEP = auto()


WithoutGuest = Callable[[bytes, int], bytes]


@dataclass(frozen=True, slots=True)
class StoreFile:
    """`pattern` may contain `{node}`, `{guest}`, `*` (within a name) and `**` (any depth).

    A file in `nodes/{node}/` moves when its node is renamed, and is archived when the node is removed."""

    pattern: str
    readers: Readers
    join: Join
    rescue: Rescue
    restore: Restore
    secrets: Secrets | None = None
    write_privilege: str = ""  # on `/`; without one, only root@pam may replace the file
    nodes: NodeReferences | None = None
    deletion: Deletion | None = None  # required if the pattern has `{guest}`
    without_guest: WithoutGuest | None = None  # removes the references to a deleted guest
    without_purged_guest: WithoutGuest | None = None  # the same, for those that only `purge=1` removes
    stays_with_cluster: bool = False  # a node that leaves the cluster deletes its copy

    def match(self, path: str) -> re.Match[str] | None:
        """With the groups `node` and `guest`, where the pattern has them."""
        return compiled(self.pattern).fullmatch(path)


@cache
def compiled(pattern: str) -> re.Pattern[str]:
    parts = re.split(r"(\{\w+\}|\*+)", pattern)
    return re.compile("".join(_WILDCARDS.get(part, re.escape(part)) for part in parts), re.DOTALL)
