"""The networks and addresses that the deployed Ceph cluster uses, according to the store."""

from __future__ import annotations

import contextlib
from collections.abc import Callable

from cluster.ceph import config, networks, placement
from cluster.errors import InvalidInput
from cluster.formats import ceph_conf
from cluster.formats.text import read_text

Read = Callable[[str], bytes | None]


def subnets(read: Read) -> tuple[str, ...]:
    """The public and cluster networks. Empty unless Quire has deployed Ceph."""
    if not read(config.DEPLOYMENT):
        return ()
    found: set[str] = set()
    for section in ceph_conf.parse(read_text(read(config.CONF) or b"", "cp1252").text).values():
        for key in section.keys() & {"public_network", "cluster_network"}:
            with contextlib.suppress(InvalidInput):
                found.update(map(str, networks.parse(section[key])))
    return tuple(sorted(found))


def of_monitors(read: Read, node: str) -> list[str]:
    entries = placement.parse(read(placement.path_of(node)))
    return [each.address for each in entries if each.address and each.state != "removed"]
