"""Requests about firewalls. A `place` is /, /nodes/NAME or /vms/ID."""

from __future__ import annotations

from typing import Literal, NotRequired, TypedDict

from cluster.control.request import Request

Part = Literal["options", "rules", "aliases", "sets", "entries", "groups"]
Switch = Literal["cluster", "node", "guest", "nics"]  # a firewall's `enable` option, or that of a guest's NICs
ConfigRow = dict[str, str | dict[str, str]]  # a row that cannot be applied has `errors`, by field


class ConfigSection(TypedDict):
    comment: str
    rows: list[ConfigRow]


class FirewallConfig(TypedDict):
    options: dict[str, str]
    holds: dict[str, str]  # the effective options, with defaults
    rules: list[ConfigRow]
    aliases: list[ConfigRow]
    sets: dict[str, ConfigSection]
    groups: dict[str, ConfigSection]
    comments: list[str]
    notes: list[str]
    disabled: list[Switch]  # why this firewall filters nothing; empty if it is in effect
    digest: str


class SharedNames(TypedDict):
    """The names that any rule can refer to, each with its comment."""

    macros: dict[str, str]
    aliases: dict[str, str]
    groups: dict[str, str]
    sets: dict[str, str]
    digest: str


class PendingChange(TypedDict):
    place: str
    until: int
    ready: int  # 0 until this node has tried to load the change


class RevertedChange(TypedDict):
    place: str
    time: int


class FilterResult(TypedDict):
    at: str
    way: str
    verdict: str
    why: str
    rule: str


class Reachability(TypedDict):
    verdict: str
    steps: list[FilterResult]
    source: str
    dest: str
    dport: int
    node: str  # this and `vmid` are the sender's
    vmid: int


class FirewallState(TypedDict):
    state: Literal["on", "off", "pretended", "failed"]
    problem: str
    local_network: str


class LoggedPacket(TypedDict):
    time: int
    vmid: int  # 0 for the node itself
    level: int
    way: str
    verdict: str
    source: str
    dest: str
    proto: str
    sport: NotRequired[int]
    dport: NotRequired[int]


class ReadFirewall(Request[FirewallConfig], tag="firewall"):
    place: str
    user: str = "root@pam"


class FirewallNames(Request[SharedNames], tag="firewall.names"):
    user: str = "root@pam"


class ChangeFirewall(Request[None], tag="firewall.change"):
    """`item` is a position, a name or an address, in the group or set `section`. With `trial_s`, the change is reverted
    unless it is confirmed. A change that would lock out `address` is refused."""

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


class FirewallTrials(Request[list[PendingChange]], tag="firewall.trials"):
    user: str = "root@pam"


class FirewallReverts(Request[list[RevertedChange]], tag="firewall.reverts"):
    """The firewalls whose last change was recently reverted."""

    user: str = "root@pam"


class EndFirewallTrial(Request[None], tag="firewall.end-trial"):
    place: str
    keep: bool
    user: str = "root@pam"


class ExplainReach(Request[Reachability], tag="firewall.reach"):
    sender: str
    receiver: str
    proto: str = "tcp"
    dport: str = ""
    user: str = "root@pam"
    sport: int | None = None


class TryReach(Request[str], tag="firewall.try"):
    """Tests a TCP connection from this node or one of its containers: open, refused, silent or unreachable."""

    dest: str
    dport: int
    vmid: int = 0
    user: str = "root@pam"


class FirewallStatus(Request[FirewallState], tag="firewall.status"):
    user: str = "root@pam"


class FirewallRuleset(Request[str], tag="firewall.ruleset"):
    """Bring this node's nftables rules up to date and return them, or "" if the firewall is disabled."""

    reload: bool = False  # even if they have not changed
    user: str = "root@pam"


class FirewallWarnings(Request[list[str]], tag="firewall.warnings"):
    """The lines of the files that this node loads but cannot apply, each with its file and the reason."""

    user: str = "root@pam"


class FirewallLog(Request[list[LoggedPacket]], tag="firewall.log"):
    """The packets logged on this node, oldest first; with `vmid`, only that guest's."""

    vmid: int = 0
    user: str = "root@pam"
