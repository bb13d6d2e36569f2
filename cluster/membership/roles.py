"""A node's role. A witness node votes and stores the configuration, but has no guests, storages or VNets. Pure."""

from __future__ import annotations

from cluster.errors import Conflict
from cluster.message import Message
from cluster.replica.tree import Tree


def witness_path(node: str) -> str:
    return f"nodes/{node}/witness"


def is_witness(tree: Tree, node: str) -> bool:
    return tree.find(witness_path(node)) is not None


def runs_no_guests(node: str) -> str:
    return Message("{name} is a witness node and runs no guests.", name=node)


def check_runs_guests(tree: Tree, node: str) -> None:
    """Raises Conflict."""
    if is_witness(tree, node):
        raise Conflict(runs_no_guests(node))
