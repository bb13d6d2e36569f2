"""`ha/manager_status` and `nodes/<node>/lrm_status`: what the master has decided, and what each agent says.

Both are Proxmox VE's JSON with fields of our own beside, and are written only when something in them changes.
"""

from __future__ import annotations

from typing import Annotated, TypeVar

import msgspec

from cluster import codec

PATH = "ha/manager_status"
MOVING = ("migrate", "relocate", "request_start_balance")
OK, FAILED, RUNS_ALREADY = 0, 1, 8
Sid = Annotated[str, msgspec.Meta(pattern=r"\A(vm|ct):[0-9]{1,10}\Z")]
T = TypeVar("T")


class Service(msgspec.Struct, omit_defaults=True):
    """A resource as the master keeps it. `uid` is new with each thing asked of its agent, who answers by it.

    `reason` says why it is in this state; `source` is the dead node it was recovered from, until its agent has
    answered; `moves_s` (unix) is before when it is not moved unasked."""

    state: str
    node: str
    uid: str = ""
    target: str = ""
    running: int = 0
    failed_nodes: tuple[str, ...] = ()
    maintenance_node: str = ""
    cmd: tuple[str, ...] = ()
    timeout: int | None = None
    reason: str = ""
    source: str = ""
    moves_s: int = 0


class Fence(msgspec.Struct, frozen=True, omit_defaults=True):
    """A silent node's lease is revoked: while this stands it cannot be renewed. `proof` says how it is known to be
    over; `trouble`, why a fence device did not switch the node off."""

    serial: int
    since_s: int
    proof: str = ""
    trouble: str = ""


class Disarm(msgspec.Struct, frozen=True):
    mode: str
    state: str = "disarming"


class Status(msgspec.Struct, omit_defaults=True):
    """`serial` rises with every change."""

    master_node: str = ""
    timestamp: int = 0
    serial: int = 0
    node_status: dict[str, str] = {}
    service_status: dict[str, Service] = {}
    node_request: dict[str, dict[str, int]] = {}
    fences: dict[str, Fence] = {}
    disarm: Disarm | None = None

    def wants_maintenance(self, node: str) -> bool:
        return bool(self.node_request.get(node, {}).get("maintenance"))


class Result(msgspec.Struct, frozen=True, omit_defaults=True):
    sid: str
    state: str
    exit_code: int
    error: str = ""


class AgentStatus(msgspec.Struct, frozen=True, omit_defaults=True):
    """The node's pledge: its `guards` run only within `lease_s` of a renewal, and at worst `watchdog_s` longer. With
    `watchdog_s` 0 it means to stop them, and cannot vouch for it. With `resets` every guest of the node ends then.

    `answers` are guests that answer on a port, as `101:5432`. `lock_waits` has, by uid, since when (unix) a
    recovered guest waits for its former node's disk locks."""

    state: str
    mode: str
    timestamp: int = 0
    serial: int = 0
    results: dict[str, Result] = {}
    guards: tuple[Sid, ...] = ()
    lease_s: float = 0.0
    watchdog_s: float = 0.0
    resets: bool = False
    answers: tuple[str, ...] = ()
    lock_waits: dict[str, int] = {}

    @property
    def is_active(self) -> bool:
        return self.state == ACTIVE


ACTIVE, IDLE = "active", "wait_for_agent_lock"
UNHEARD = AgentStatus(IDLE, "active")


def agent_path(node: str) -> str:
    return f"nodes/{node}/lrm_status"


def lock_path(node: str) -> str:
    return f"priv/lock/ha_agent_{node}_lock"


def read(data: bytes | None, kind: type[T]) -> T | None:
    """None as well for what cannot be read: it is written anew."""
    try:
        return codec.unpack_json(data, kind, strict=False) if data else None
    except (msgspec.MsgspecError, ValueError, RecursionError):
        return None


def render(value: msgspec.Struct) -> bytes:
    return codec.pack_json(value) + b"\n"
