"""The formats of `ha/manager_status` (the master's decisions) and `nodes/<node>/lrm_status` (an agent's report).

Both are Proxmox VE's JSON with additional fields, and are written only when their content changes.
"""

from __future__ import annotations

from typing import Annotated, TypeVar

import msgspec

from cluster import codec

PATH = "ha/manager_status"
MOVING = ("migrate", "relocate", "request_start_balance")
OK, FAILED, ALREADY_RUNNING = 0, 1, 8
Sid = Annotated[str, msgspec.Meta(pattern=r"\A(vm|ct):[0-9]{1,10}\Z")]
T = TypeVar("T")


class Service(msgspec.Struct, omit_defaults=True):
    """The master's state of one resource."""

    state: str
    node: str
    uid: str = ""  # changes with each request to the agent, which reports its result under this key
    target: str = ""
    running: int = 0
    failed_nodes: tuple[str, ...] = ()
    maintenance_node: str = ""
    cmd: tuple[str, ...] = ()
    timeout: int | None = None
    reason: str = ""  # why it is in this state
    source: str = ""  # the failed node that it was recovered from, until the new node's agent reports
    moves_s: int = 0  # no automatic migration before this Unix time


class Fence(msgspec.Struct, frozen=True, omit_defaults=True):
    """Revokes an offline node's lease: the node cannot renew while this record exists."""

    serial: int
    since_s: int
    proof: str = ""  # how the node is known to be fenced; see `fencing.explain`
    trouble: str = ""  # the fence device's error


class Disarm(msgspec.Struct, frozen=True):
    mode: str
    state: str = "disarming"


class Status(msgspec.Struct, omit_defaults=True):
    master_node: str = ""
    timestamp: int = 0
    serial: int = 0  # incremented with every change
    node_status: dict[str, str] = {}
    service_status: dict[str, Service] = {}
    node_request: dict[str, dict[str, int]] = {}
    fences: dict[str, Fence] = {}
    disarm: Disarm | None = None
    is_copy: bool = False  # of another cluster's status, until HA is armed; see `store_copies.py`

    def wants_maintenance(self, node: str) -> bool:
        return bool(self.node_request.get(node, {}).get("maintenance"))


class Result(msgspec.Struct, frozen=True, omit_defaults=True):
    sid: str
    state: str
    exit_code: int
    error: str = ""


class AgentStatus(msgspec.Struct, frozen=True, omit_defaults=True):
    """Guarantees that the guests in `guards` stop within `lease_s` + `watchdog_s` of the node's last renewal."""

    state: str
    mode: str
    timestamp: int = 0
    serial: int = 0
    results: dict[str, Result] = {}
    guards: tuple[Sid, ...] = ()
    lease_s: float = 0.0
    watchdog_s: float = 0.0  # 0 voids the guarantee: stopping the guests is then best effort
    resets: bool = False  # expiry resets the host, which also stops unguarded guests
    answers: tuple[str, ...] = ()  # the start dependencies that are up, as `101:5432`
    lock_waits: dict[str, int] = {}  # by uid: the Unix time since which a start waits for disk locks

    @property
    def is_active(self) -> bool:
        return self.state == ACTIVE


ACTIVE, IDLE = "active", "wait_for_agent_lock"
NO_REPORT = AgentStatus(IDLE, "active")


def agent_path(node: str) -> str:
    return f"nodes/{node}/lrm_status"


def lock_path(node: str) -> str:
    return f"priv/lock/ha_agent_{node}_lock"


def read(data: bytes | None, kind: type[T]) -> T | None:
    """None for a missing or corrupt file, which its owner then rewrites."""
    try:
        return codec.unpack_json(data, kind, strict=False) if data else None
    except (msgspec.MsgspecError, ValueError, RecursionError):
        return None


def render(value: msgspec.Struct) -> bytes:
    return codec.pack_json(value) + b"\n"
