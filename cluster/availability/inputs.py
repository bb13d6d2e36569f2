"""The complete inputs of a master's round. Decisions store them, so the field names are a file format."""

from __future__ import annotations

import msgspec

from cluster.availability.resources import Resource
from cluster.availability.rules import Rule
from cluster.availability.settings import Settings
from cluster.availability.status import NO_REPORT, AgentStatus, Status

LAST = 1 << 31  # the startup order of a guest that has none


class Host(msgspec.Struct, frozen=True, omit_defaults=True):
    online: bool = True
    closed: bool = False  # accepts no guests
    cores: float = 0.0
    memory: int = 0  # in bytes; 0 if unknown
    cores_used: float = 0.0
    memory_used: int = 0
    memory_free: int | None = None
    witness: bool = False
    emulates: bool = False  # it has no KVM


class Guest(msgspec.Struct, frozen=True, omit_defaults=True):
    node: str
    locked: bool = False
    order: int = LAST
    cores: float = 0.0
    memory: int = 0
    cores_used: float = 0.0
    memory_used: int = 0
    places: tuple[str, ...] | None = None  # the nodes that it can fail over to; None for all
    tie: str = ""  # why `places` is restricted
    copies: dict[str, int] = {}  # the Unix time of each node's replica
    migrating_to: str = ""  # the target that its config reserves
    unfit: dict[str, str] = {}  # the other nodes that lack its CPU, a network or a device, each with the reason


class Inputs(msgspec.Struct, frozen=True, omit_defaults=True):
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
    lapsed: tuple[str, ...] = ()  # the nodes whose revoked lease and watchdog have expired
    off: tuple[str, ...] = ()  # the nodes that a fence device has just powered off
    troubles: dict[str, str] = {}  # the error of each node's fence device
    uneven_s: float = 0.0  # how long the load has been imbalanced

    def is_online(self, node: str) -> bool:
        return node in self.hosts and self.hosts[node].online

    def agent(self, node: str) -> AgentStatus:
        return self.agents.get(node, NO_REPORT)
