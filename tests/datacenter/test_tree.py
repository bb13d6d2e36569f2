"""The resource tree's branches: what is in them, and which are open."""

from __future__ import annotations

from datacenter.shell import tree
from datacenter.shell.tree import Choices, Item

NODES = [Item("node", name, name, "online", "online") for name in ("alpha", "beta")]
STORAGES = [Item("storage", "local", node.name, "stopped", "Available") for node in NODES]


def guest(vmid: int, node: str = "alpha", type_: str = "qemu", **more) -> Item:
    return Item(type_, f"guest-{vmid}", node, "running", "Running", vmid, **more)


def contents(branches: list[tree.Branch]) -> dict[str, list[str]]:
    return {branch.label: [item.name for item in branch.shown] for branch in branches}


def test_the_server_view_lists_guests_and_then_storages_under_their_node() -> None:
    branches = tree.branches(NODES, [guest(100), guest(101, "beta"), guest(102)], STORAGES)
    assert contents(branches) == {"alpha": ["guest-100", "guest-102", "local"], "beta": ["guest-101", "local"]}
    assert [branch.count for branch in branches] == [2, 1]


def test_the_folder_view_groups_by_type_pool_and_tag() -> None:
    guests = [guest(100, pool="sales", tags=("shop", "blue", "shop")), guest(101, type_="lxc", tags=("blue",))]
    assert contents(tree.branches(NODES, guests, STORAGES, Choices.parse("folder"))) == {
        "Nodes": ["alpha", "beta"],
        "VMs": ["guest-100"],
        "Containers": ["guest-101"],
        "Storage": ["local", "local"],
        "Pool sales": ["guest-100"],
        "blue": ["guest-100", "guest-101"],
        "shop": ["guest-100"],
    }


def test_a_user_who_may_not_see_the_nodes_gets_guests_by_type() -> None:
    assert contents(tree.branches([], [guest(100)])) == {"VMs": ["guest-100"]}


def test_branches_start_closed_in_a_large_cluster_and_an_open_one_is_bounded() -> None:
    guests = [guest(vmid) for vmid in range(1000, 2000)]
    alpha, _ = closed = tree.branches(NODES, guests)
    assert contents(closed) == {"alpha": [], "beta": []} and alpha.count == 1000
    opened, _ = tree.branches(NODES, guests, choices=Choices.parse(f"server,+{alpha.key}"))
    assert (len(opened.shown), opened.omitted) == (tree.ITEMS_MAX, 1000 - tree.ITEMS_MAX)


def test_a_closed_branch_stays_closed_in_a_small_cluster() -> None:
    alpha, _ = tree.branches(NODES, storages=STORAGES)
    branches = tree.branches(NODES, storages=STORAGES, choices=Choices.parse(f"server,-{alpha.key}"))
    assert contents(branches) == {"alpha": [], "beta": ["local"]}
