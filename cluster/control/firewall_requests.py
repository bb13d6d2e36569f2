"""Requests about firewalls. A `place` is /, /nodes/NAME or /vms/ID. The last three are of the node asked."""

from __future__ import annotations

from typing import Literal

from cluster.control.request import Request

Part = Literal["options", "rules", "aliases", "sets", "entries", "groups"]


class ReadFirewall(Request, tag="firewall"):
    """→ {options, holds, rules, aliases, sets, groups, notes, digest}, as `cluster/firewall/file.py` has them. `holds`
    are the options with their defaults; a row that is not applied has `errors` by field."""

    place: str
    user: str = "root@pam"


class FirewallNames(Request, tag="firewall.names"):
    """→ {macros, groups, sets, aliases: {name: comment}, digest}: what every rule may name."""

    user: str = "root@pam"


class ChangeFirewall(Request, tag="firewall.change"):
    """→ null. `item` is a position, a name or an address, in the group or set `section`. With `trial_s` the change
    goes again unless it is kept. One that would shut `address` out is refused."""

    place: str
    part: Part
    act: Literal["add", "change", "remove"]
    values: dict[str, str] = {}
    item: str = ""
    section: str = ""
    digest: str = ""
    trial_s: int = 0
    address: str = ""
    user: str = "root@pam"


class FirewallTrials(Request, tag="firewall.trials"):
    """→ [{place, until}], of those that `user` may read."""

    user: str = "root@pam"


class EndFirewallTrial(Request, tag="firewall.end-trial"):
    """→ null. Raises NotFound, and Conflict for keeping what is not in force on this node."""

    place: str
    keep: bool
    user: str = "root@pam"


class ExplainReach(Request, tag="firewall.reach"):
    """→ {verdict, steps: [{at, way, verdict, why, rule}], source, dest, dport; node and vmid of the sender}."""

    sender: str
    receiver: str
    proto: str = "tcp"
    dport: str = ""
    user: str = "root@pam"


class TryReach(Request, tag="firewall.try"):
    """→ open, refused, silent or unreachable: a TCP connection from this node, or from one of its containers."""

    dest: str
    dport: int
    vmid: int = 0
    user: str = "root@pam"


class FirewallStatus(Request, tag="firewall.status"):
    """→ {state: on|off|pretended|failed, problem, local_network}."""

    user: str = "root@pam"


class FirewallLog(Request, tag="firewall.log"):
    """→ this node's lines of `cluster/node/firewall/packet_log.py`, oldest first; with `vmid` that guest's."""

    vmid: int = 0
    user: str = "root@pam"
