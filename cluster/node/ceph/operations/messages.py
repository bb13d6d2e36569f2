"""Calls between nodes for the preflight of a Ceph operation. They change nothing."""

from __future__ import annotations

import msgspec

from cluster.ceph.disks import OsdSpec


class DescribeCephHost(msgspec.Struct, frozen=True, tag="ceph-describe"):
    """Returns `NodeFacts`, with the times at which the call began and ended in `clock_s`."""

    disks: bool = True


class ProbeCephNetwork(msgspec.Struct, frozen=True, tag="ceph-probe"):
    """Returns a `Probed`. `addresses` are by node, including the called one."""

    addresses: dict[str, str]


class CheckCephDisk(msgspec.Struct, frozen=True, tag="ceph-check-disk"):
    spec: OsdSpec


class ReachCeph(msgspec.Struct, frozen=True, tag="ceph-reach"):
    """Fails unless Ceph's monitors respond to the called node."""


CephCall = DescribeCephHost | ProbeCephNetwork | CheckCephDisk | ReachCeph
