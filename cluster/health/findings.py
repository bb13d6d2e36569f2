"""What was found when something was looked at: a code, a severity, a sentence, why it matters, and what mends it.

Said alike by `pvecm check`, `pvecm verify`, the pre-flight of create and join, the API and the pages. Values only; what
is found in which case is decided in `preflight.py` and by whoever looks.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

Severity = Literal["ok", "info", "warning", "error"]
Fix = Literal["", "remove-leftovers", "choose-address"]
WHY = {
    "udp": "corosync uses UDP for cluster communication.",
    "tcp": "Nodes use HTTPS to join, synchronize and forward requests.",
    "round-trip": "Every configuration change needs a round trip; above 5 ms the cluster becomes slow and unstable.",
    "loss": "Retransmissions slow the cluster down, and heavy packet loss disconnects nodes.",
    "mtu": "With an MTU mismatch, nodes connect but stall on the first large change.",
    "clock": "Tickets, tokens and logs depend on synchronized clocks.",
    "time-source": "Without time synchronization, the clocks drift apart.",
    "names": "Inconsistent name resolution sends connections to the wrong host.",
    "networks": "A link across subnets also depends on the router.",
    "unique-name": "Node names must be unique.",
    "unique-address": "Link addresses must be unique.",
    "unique-id": "Node IDs must be unique.",
    "version": "Mixed versions are compatible, but new features need all nodes upgraded.",
    "engine-version": "Different corosync versions may be incompatible.",
    "engine-fixes": "An attacker with the cluster key could crash corosync on the other nodes.",
    "space": "A full disk makes the node read-only.",
    "cpu": "Live migration needs compatible CPUs.",
    "ssh": "Quire does not need SSH, but some Proxmox VE tools do.",
    "shared-network": "Bursts of other traffic delay corosync messages.",
    "bond": "corosync needs in-order delivery and a bond failover within its token timeout.",
    "leftovers": "Leftover files could reconnect this node to its previous cluster.",
}


@dataclass(frozen=True, slots=True)
class Finding:
    """One thing in the way (`error`), worth knowing (`warning`, `info`) or found in order (`ok`). `node` is empty where
    it concerns this node or all. A `firm` error stands against `force` too. `fix` names what a program can do."""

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
