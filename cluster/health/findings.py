"""The result of a check, as `pvecm check`, `pvecm verify`, the preflight checks and the API report it."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from cluster.message import Message

Severity = Literal["ok", "info", "warning", "error"]
Fix = Literal["", "remove-leftovers", "choose-address"]
WHY = {
    "udp": Message("corosync uses UDP for cluster communication."),
    "tcp": Message("Nodes use HTTPS to join, synchronize and forward requests."),
    "round-trip": Message(
        "Every configuration change needs a round trip; above 5 ms the cluster becomes slow and unstable."
    ),
    "loss": Message("Retransmissions slow the cluster down, and heavy packet loss disconnects nodes."),
    "mtu": Message("With an MTU mismatch, nodes connect but stall on the first large change."),
    "clock": Message("Tickets, tokens and logs depend on synchronized clocks."),
    "time-source": Message("Without time synchronization, the clocks drift apart."),
    "names": Message("Inconsistent name resolution sends connections to the wrong host."),
    "networks": Message("A link across subnets also depends on the router."),
    "unique-name": Message("Node names must be unique."),
    "unique-address": Message("Link addresses must be unique."),
    "unique-id": Message("Node IDs must be unique."),
    "version": Message("Mixed versions are compatible, but new features need all nodes upgraded."),
    "engine-version": Message("Different corosync versions may be incompatible."),
    "engine-fixes": Message("An attacker with the cluster key could crash corosync on the other nodes."),
    "space": Message("A full disk makes the node read-only."),
    "cpu": Message("Live migration needs compatible CPUs."),
    "ssh": Message("Quire does not need SSH, but some Proxmox VE tools do."),
    "shared-network": Message("Bursts of other traffic delay corosync messages."),
    "bond": Message("corosync needs in-order delivery and a bond failover within its token timeout."),
    "leftovers": Message("Leftover files could reconnect this node to its previous cluster."),
}


@dataclass(frozen=True, slots=True)
class Finding:
    """`node` is empty if the finding concerns this node or all. `force` does not override a `firm` error. `fix`
    identifies a fix that a client can apply."""

    code: str
    severity: Severity
    sentence: str
    firm: bool = False
    node: str = ""
    why: str = ""
    advice: str = ""
    fix: Fix = ""


def finding(code: str, severity: Severity, sentence: str, node: str = "", advice: str = "") -> Finding:
    return Finding(code, severity, sentence, node=node, why=WHY.get(code, ""), advice=advice)
