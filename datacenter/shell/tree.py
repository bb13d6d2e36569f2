"""The resource tree as data: its branches in the server and the folder view, and which of them are open. Pure.

Only open branches are rendered, and in a large cluster they start closed, so the tree's cost does not grow with the
number of guests.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

import msgspec
from django.urls import reverse
from django.utils.translation import gettext, gettext_noop

from cluster.guests.tags import TagStyle
from cluster.model import ClusterState, NodeState
from datacenter.templatetags.quire import state as node_state

OPEN_UP_TO = 100  # guests in the cluster; with more, branches start closed
ITEMS_MAX = 400  # in one branch; a link to the guest list replaces the rest


class Item(msgspec.Struct, frozen=True, gc=False):
    """A guest, a storage or a node. `state` selects the icon's mark and `state_label` names it."""

    type: str
    name: str
    node: str
    state: str
    state_label: str
    vmid: int = 0
    pool: str = ""
    tags: tuple[str, ...] = ()
    address: str = ""  # of another node, where the same page is available

    @property
    def url(self) -> str:
        if self.vmid:
            return reverse("machine", args=[self.vmid])
        if self.type == "node":
            return reverse("node", args=[self.node])
        return reverse("node-storage", args=[self.node, self.name])


@dataclass(frozen=True, slots=True)
class Branch:
    """A node with its resources, or a folder. The browser opens and closes it by its short, stable `key`."""

    key: str
    label: str
    items: tuple[Item, ...]
    is_open: bool
    node: Item | None = None
    icon: str = "folder"

    @property
    def list_id(self) -> str:
        return f"tree-machines-{self.node.name}" if self.node else f"tree-folder-{self.key}"

    @property
    def count(self) -> int:
        return sum(item.type != "storage" for item in self.items) if self.node else len(self.items)

    @property
    def shown(self) -> tuple[Item, ...]:
        return self.items[:ITEMS_MAX] if self.is_open else ()

    @property
    def omitted(self) -> int:
        return max(0, len(self.items) - ITEMS_MAX) if self.is_open else 0


@dataclass(frozen=True, slots=True)
class Choices:
    """The view, and the branches that the user opened or closed, from text such as `server,+1a2b3c4d,-5e6f7a8b`."""

    by_folder: bool = False
    toggled: frozenset[str] = frozenset()

    @classmethod
    def parse(cls, text: str) -> Choices:
        view, *toggled = text.split(",")
        return cls(view == "folder", frozenset(toggled))

    def is_open(self, key: str, by_default: bool) -> bool:
        return f"-{key}" not in self.toggled if by_default else f"+{key}" in self.toggled


def node_items(cluster: ClusterState) -> list[Item]:
    return [_node_item(node) for node in sorted(cluster.nodes, key=lambda node: node.node_id)]


def _node_item(node: NodeState) -> Item:
    state = gettext_noop("maintenance") if node.online and node.maintenance else node_state(node)
    return Item("node", node.name, node.name, state, gettext(state), address="" if node.local else node.address)


def branches(
    nodes: Sequence[Item],
    guests: Sequence[Item] = (),
    storages: Sequence[Item] = (),
    choices: Choices | None = None,
    tag_style: TagStyle | None = None,
) -> list[Branch]:
    """Without `nodes`, for a user who may not see them, the tree has only folders."""
    choices, tag_style = choices or Choices(), tag_style or TagStyle()

    def branch(name: str, label: str, items: Iterable[Item], node: Item | None = None, icon: str = "folder") -> Branch:
        key = f"{zlib.crc32(name.encode()):08x}"
        is_open = choices.is_open(key, name == "nodes" or len(guests) <= OPEN_UP_TO)
        return Branch(key, label, tuple(items), is_open, node, icon)

    if nodes and not choices.by_folder:
        by_node: dict[str, list[Item]] = {}
        for item in (*guests, *storages):
            by_node.setdefault(item.node, []).append(item)
        return [branch(f"node/{node.name}", node.name, by_node.get(node.name, ()), node) for node in nodes]

    pools: dict[str, list[Item]] = {}
    tags: dict[str, list[Item]] = {}
    for guest in guests if choices.by_folder else ():
        if guest.pool:
            pools.setdefault(guest.pool, []).append(guest)
        for tag in dict.fromkeys(map(tag_style.key, guest.tags)):
            tags.setdefault(tag, []).append(guest)
    folders = [
        branch("nodes", gettext("Nodes"), nodes),
        branch("qemu", gettext("VMs"), (guest for guest in guests if guest.type == "qemu")),
        branch("lxc", gettext("Containers"), (guest for guest in guests if guest.type == "lxc")),
        branch("storage", gettext("Storage"), storages),
        *(branch(f"pool/{name}", gettext("Pool {name}").format(name=name), pools[name]) for name in sorted(pools)),
        *(branch(f"tag/{name}", name, tags[name], icon="tag") for name in sorted(tags)),
    ]
    return [folder for folder in folders if folder.items]
