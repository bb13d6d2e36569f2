"""Everything that one round of the master depends on. It is kept with each decision, which can so be made again."""

from __future__ import annotations

import msgspec

from cluster.availability.resources import Resource
from cluster.availability.rules import Rule
from cluster.availability.settings import Settings
from cluster.availability.status import AgentStatus, Status

LAST = 1 << 31  # the start order of a guest that names none


class Host(msgspec.Struct, frozen=True, omit_defaults=True):
    """A member of the cluster. One that is `closed` gets no guest. Memory is in bytes, and 0 where it is not known."""

    online: bool = True
    closed: bool = False
    cores: float = 0.0
    memory: int = 0
    cores_used: float = 0.0
    memory_used: int = 0
    memory_free: int | None = None
    witness: bool = False
    emulates: bool = False  # it has no KVM


class Guest(msgspec.Struct, frozen=True, omit_defaults=True):
    """`node` has its file. `places` are the nodes that could start it without that one, None for all; `tie` says what
    keeps it from the others. `copies` are those of them that have only a copy of its disks, and of when (unix)."""

    node: str
    locked: bool = False
    order: int = LAST
    cores: float = 0.0
    memory: int = 0
    cores_used: float = 0.0
    memory_used: int = 0
    places: tuple[str, ...] | None = None
    tie: str = ""
    copies: dict[str, int] = {}
    migrating_to: str = ""  # the target that its config reserves
    unfit: dict[str, str] = {}  # the other nodes that lack its CPU, a network or a device, each with the reason


class Situation(msgspec.Struct, frozen=True, omit_defaults=True):
    """`lapsed` are nodes whose revoked lease is over, `off` those that a fence device has switched off, and `troubles`
    why one could not. `uneven_s` is how long the load has been uneven."""

    master: str
    now_s: int
    status: Status
    hosts: dict[str, Host]
    guests: dict[str, Guest]
    resources: dict[str, Resource]
    agents: dict[str, AgentStatus] = {}
    rules: tuple[Rule, ...] = ()
    settings: Settings = Settings()
    commands: tuple[str, ...] = ()
    lapsed: tuple[str, ...] = ()
    off: tuple[str, ...] = ()
    troubles: dict[str, str] = {}
    uneven_s: float = 0.0
