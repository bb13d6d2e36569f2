"""Decides between the versions of corosync.conf that nodes have. Pure.

corosync exits when it meets a higher `config_version`, so a host's version never falls, and the highest one reaches
every host. Only committed content is passed on with it: a file that was edited or repaired on one host may be wrong.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from cluster.corosync import conf
from cluster.corosync.conf.link_edits import set_link
from cluster.corosync.names import is_literal
from cluster.errors import InvalidInput, QuireError
from cluster.formats.text import read_text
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


def text_of(document: conf.Document) -> str:
    return read_text(document.source).text if document.source else conf.render(document)


def following_quorum(committed: conf.Document, local: conf.Document | None) -> conf.Document | None:
    """The next file of a host that a member with quorum has sent its own to, or None if nothing changes."""
    if local is None or committed.config_version > local.config_version:
        return committed
    wanted = committed
    if committed.config_version < local.config_version:
        wanted = conf.with_version(committed, local.config_version)
    return wanted if conf.render(wanted) != conf.render(local) else None


def following_peers(committed: conf.Document | None, version: int, local: conf.Document | None) -> conf.Document | None:
    """The same without quorum. `committed` is the newest usable file of the peers, and `version` their highest."""
    base = newest(local, committed)
    if base is not None and base.config_version < version:
        return conf.with_version(base, version)
    return base if base is not local else None


def with_missed_members(
    committed: conf.Document, local: conf.Document, offered: conf.Document | None, is_outdated: bool
) -> conf.Document | None:
    """The committed file whose members a host's newer file lacks, or None. `offered` is the newest file of the peers.

    The host's file may be a commit that its store does not have yet. So its own changes of the members stay, unless it
    `is_outdated`: a commit has passed it by, or it has its members from a file that was offered earlier."""
    known = newest(committed, offered) if offered is not None else None
    if known is None or known.config_version > local.config_version or has_same_members(known, local):
        return None
    return known if is_outdated or has_same_members(committed, local) else None


def is_usable(document: conf.Document, node_id: int, own_addresses: Collection[str]) -> bool:
    """Whether this host could run corosync with the file."""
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


def addresses_in(document: conf.Document) -> dict[tuple[int, int], str]:
    """By node ID and link number."""
    return {(node.node_id, link.number): link.address for node in document.nodes() for link in node.links}


def needs_restart(running: conf.Document, wanted: conf.Document) -> bool:
    """corosync cannot reload another address or port for a link that it has."""
    addresses, links = addresses_in(wanted), set(running.link_numbers()) & set(wanted.link_numbers())
    has_moved = any(addresses.get(key, address) != address for key, address in addresses_in(running).items())
    return has_moved or any(running.link_port(each) != wanted.link_port(each) for each in links)


def plausible(document: conf.Document, reported: Mapping[int, Collection[str]]) -> dict[tuple[int, int], str]:
    """The file's addresses, except those that an online node lacks. `reported` has those of the online nodes."""
    return {
        key: address
        for key, address in addresses_in(document).items()
        if key[0] not in reported or address in reported[key[0]] or not is_literal(address)
    }


def to_commit(
    committed: conf.Document, local: conf.Document, reported: Mapping[int, Collection[str]], *, is_trusted: bool
) -> conf.Document:
    """What becomes of a host's newer file.

    A trusted file is committed whole if it has the same members. Of any other, only the addresses are."""
    valid = plausible(local, reported)
    if is_trusted and valid == addresses_in(local) and has_same_members(committed, local):
        return local
    merged = committed
    for number in committed.link_numbers():
        nodes = [node for node in committed.nodes() if (node.node_id, number) in valid]
        try:
            merged = set_link(merged, number, {node.name: valid[node.node_id, number] for node in nodes})
        except QuireError:  # a node that the local file does not list has one of these addresses
            continue
    return conf.with_version(merged, local.config_version + 1)
