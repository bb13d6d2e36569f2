"""The networks and addresses that the deployed Ceph cluster uses, according to the store."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Collection

from cluster.ceph import config, networks, placement
from cluster.corosync.names import is_literal
from cluster.errors import InvalidInput
from cluster.formats import ceph_conf
from cluster.formats.ceph_monitors import host_of
from cluster.formats.networks import is_in_network
from cluster.formats.text import read_text

Read = Callable[[str], bytes | None]


def subnets(read: Read, keys: Collection[str] = ("public_network", "cluster_network")) -> tuple[str, ...]:
    """The public and cluster networks. Empty unless Quire has deployed Ceph."""
    if not read(config.DEPLOYMENT):
        return ()
    found: set[str] = set()
    for section in _sections(read).values():
        for key in section.keys() & keys:
            with contextlib.suppress(InvalidInput):
                found.update(map(str, networks.parse(section[key])))
    return tuple(sorted(found))


def of_monitors(read: Read, node: str) -> list[str]:
    entries = placement.parse(read(placement.path_of(node)))
    return [each.address for each in entries if each.address and each.state != "removed"]


def in_use(read: Read, node: str, listening: Collection[str]) -> tuple[str, ...]:
    """The addresses that the node's daemons are `listening` on or configured for.

    A network in which none listens is returned as a whole, because a daemon picks its address when it starts."""
    kinds = {each.kind for each in placement.parse(read(placement.path_of(node))) if each.state != "removed"}
    found = set(of_monitors(read, node))
    for subnet in subnets(read) if "osd" in kinds else subnets(read, ["public_network"]) if kinds else ():
        found.update([each for each in listening if is_in_network(each, subnet)] or [subnet])
    sections = _sections(read)
    for daemon in placement.daemons_in(read(placement.path_of(node))):
        own = sections.get(str(daemon), {})
        found.update(filter(is_literal, (host_of(own[key]) for key in own.keys() & {"public_addr", "cluster_addr"})))
    return tuple(sorted(found))


def _sections(read: Read) -> ceph_conf.Sections:
    return ceph_conf.parse(read_text(read(config.CONF) or b"", "cp1252").text)
