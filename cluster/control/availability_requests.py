"""Requests about high availability. A `sid` is vm:100 or ct:101, or just the number."""

from __future__ import annotations

from typing import Literal

from cluster.control.request import Request
from cluster.secret import Secret

Act = Literal["add", "change", "remove"]


class Resources(Request, tag="ha.resources"):
    """→ {rows: [{sid, type, state, max_restart, max_relocate, failback, auto-rebalance, after, comment}],
    digest, notes}."""

    user: str = "root@pam"


class ChangeResource(Request, tag="ha.change-resource"):
    """→ null. With `purge` a resource that is removed leaves its rules too."""

    sid: str
    act: Act
    values: dict[str, str] = {}
    delete: list[str] = []
    digest: str = ""
    purge: bool = True
    user: str = "root@pam"


class Rules(Request, tag="ha.rules"):
    """→ {rows: [{rule, type, resources, nodes, strict | affinity, disable, comment, order, errors}], digest, notes}."""

    user: str = "root@pam"


class ChangeRule(Request, tag="ha.change-rule"):
    """→ null. Raises InvalidInput for a rule that contradicts others."""

    rule: str
    act: Act
    type: str = ""
    values: dict[str, str] = {}
    delete: list[str] = []
    digest: str = ""
    user: str = "root@pam"


class MoveResource(Request, tag="ha.move"):
    """→ {sid, requested-node, comigrated-resources, blocking-resources: [{sid, cause}]}.
    Nothing moves where one blocks."""

    sid: str
    node: str
    how: Literal["migrate", "relocate"] = "migrate"
    user: str = "root@pam"


class Command(Request, tag="ha.command"):
    """→ null, once the master has it. `subject` is a resource, a node, or the mode of disarming."""

    command: Literal[
        "stop", "retry", "enable-node-maintenance", "disable-node-maintenance", "node-is-off", "disarm-ha", "arm-ha"
    ]
    subject: str = ""
    timeout_s: int = 0
    user: str = "root@pam"


class Standing(Request, tag="ha.standing"):
    """→ {status, agents, nodes, services, quorum, known_s, lease_s, problem}, as the daemon's
    `availability/report.py` has them. With `foreseen` each service has the `fate` that its node's death would bring."""

    foreseen: bool = False
    user: str = "root@pam"


class StatusLines(Request, tag="ha.status-lines"):
    """→ the rows of /cluster/ha/status/current."""

    user: str = "root@pam"


class Foresee(Request, tag="ha.foresee"):
    """→ [{sid, name, source, target, reason, starts, copy_s}], in order: what would follow if these nodes died."""

    nodes: list[str]
    user: str = "root@pam"


class Decisions(Request, tag="ha.decisions"):
    """→ [{serial, time_s, master, moves: [{sid, how, source, target, cause, reason}]}], the newest first."""

    user: str = "root@pam"


class Replay(Request, tag="ha.replay"):
    """→ one of `Decisions` with its `situation`, and the moves that this gives `again`."""

    serial: int
    user: str = "root@pam"


class FenceDevices(Request, tag="ha.fence-devices"):
    """→ [{node, agent, options}]; the options only to root, and never those that are secret."""

    user: str = "root@pam"


class ChangeFenceDevice(Request, tag="ha.change-fence-device"):
    """→ null. `options` are lines of name=value. Without `agent` the node's device is removed."""

    node: str
    agent: str = ""
    options: Secret = Secret()
    password: Secret = Secret()
    user: str = "root@pam"


class TryFenceDevice(Request, tag="ha.try-fence-device"):
    """→ on or off, as the device says of its node. Nothing is switched."""

    node: str
    user: str = "root@pam"
