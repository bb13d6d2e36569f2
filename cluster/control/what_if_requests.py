"""The request of the failure simulator."""

from __future__ import annotations

from typing import TypedDict

from cluster.control.request import Request


class Partition(TypedDict):
    """A partition: a group of nodes that could reach each other. `quorate` and `writable` are null if they cannot be
    predicted. `apart` lists the pairs of nodes in the partition that have no link. `store_votes` and `store_needed` are
    the votes available and required for writes, excluding the witness."""

    nodes: list[str]
    level: str
    votes: int
    expected_votes: int
    needed_votes: int
    witness: bool
    quorate: bool | None
    writable: bool | None
    store_votes: int
    store_needed: int
    spare_votes: int
    apart: list[list[str]]
    sentences: list[str]


class BlockedGuest(TypedDict):
    vmid: int
    name: str
    node: str


class CephOutcome(TypedDict):
    """The effect on Ceph, together with the daemons that are down now. `quorate` and `fits` are null while Ceph does
    not respond. `fits` indicates that all copies could be restored. `guests` run now, and would lose access to a disk;
    only those that the user may view are listed. The `cut_off` nodes would keep running, but could not reach Ceph."""

    level: str
    sentence: str
    details: list[str]
    quorate: bool | None
    fits: bool | None
    inactive_pools: list[str]
    cut_off: list[str]
    guests: list[BlockedGuest]


class _WithCeph(TypedDict, total=False):
    ceph: CephOutcome


class Simulation(_WithCeph):
    level: str
    sentence: str
    step: str
    consequences: list[str]
    configured_votes: int
    off: list[str]
    has_witness: bool
    sides: list[Partition]


class WhatIf(Request[Simulation], tag="cluster.what-if"):
    off: str = ""  # beta,gamma
    split: str = ""  # alpha,beta/gamma
    links: str = ""  # 1,alpha:0
    witness: bool = True  # the QDevice is reachable
    anew: bool = False  # all nodes have just started
    user: str = "root@pam"
