"""Decides between the versions of corosync.conf that nodes have. Pure.

corosync exits when it meets a higher `config_version`, so the highest version must reach every node, and a node never
goes back. A node's own file can be ahead of the store after a repair without quorum. Such a file only tells corosync
where the nodes are: votes are always counted by the committed node list.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from cluster.corosync import conf
from cluster.corosync.conf.link_edits import set_link
from cluster.corosync.names import is_literal
from cluster.errors import InvalidInput, QuireError
from cluster.membership.links.plan import LinkSpec
from cluster.message import Message
from cluster.model import Node


def parse_or_none(text: bytes | str | None) -> conf.Document | None:
    try:
        return conf.parse(text) if text else None
    except QuireError:
        return None


def newest(*documents: conf.Document | None) -> conf.Document | None:
    """Of equal versions, the first."""
    return max(filter(None, documents), key=lambda each: each.config_version, default=None)


def entry_of(document: conf.Document, node_id: int) -> Node | None:
    return next((node for node in document.nodes() if node.node_id == node_id), None)


def supersedes(offered: conf.Document, local: conf.Document | None, *, is_committed: bool) -> bool:
    """Two files can have the same version if one was edited without quorum. The committed one then wins."""
    if local is None or offered.config_version > local.config_version:
        return True
    return is_committed and offered.config_version == local.config_version and offered.root != local.root


def is_usable(document: conf.Document, node_id: int, own_addresses: Collection[str]) -> bool:
    """Whether this host could run corosync with the file. That keeps a mistyped repair from spreading."""
    node = entry_of(document, node_id)
    addresses = [link.address for link in node.links] if node else []
    return bool(addresses) and all(each in own_addresses or not is_literal(each) for each in addresses)


def repaired(document: conf.Document, specs: Iterable[LinkSpec]) -> conf.Document:
    """The next version, with other addresses on existing links. Raises InvalidInput, Conflict."""
    changed = document
    for spec in specs:
        if spec.remove or spec.priority is not None or spec.number not in document.link_numbers():
            message = Message("A repair changes only the addresses of existing links. Change the rest with quorum.")
            raise InvalidInput(message, fields={f"link{spec.number}": message})
        changed = set_link(changed, spec.number, spec.addresses)
    return conf.with_version(changed, document.config_version + 1)


def has_same_members(one: conf.Document, other: conf.Document) -> bool:
    def members(document: conf.Document) -> set[tuple[int, str, int]]:
        return {(node.node_id, node.name, node.votes) for node in document.nodes()}

    return members(one) == members(other)


def with_addresses_of(committed: conf.Document, local: conf.Document) -> conf.Document:
    """The committed file with the addresses of a newer local one, and a version above both."""
    merged = committed
    for number in set(committed.link_numbers()) & set(local.link_numbers()):
        addresses = {
            listed.name: link.address
            for node in local.nodes()
            for link in node.links
            if link.number == number and (listed := entry_of(committed, node.node_id))
        }
        try:
            merged = set_link(merged, number, addresses)
        except QuireError:  # a node that the local file does not list has one of these addresses
            continue
    return conf.with_version(merged, local.config_version + 1)
