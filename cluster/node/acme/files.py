"""ACME accounts in the store, and the nodes that use an account or a plugin."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterator
from typing import Any

from cluster.acme import domains
from cluster.errors import Conflict, InvalidInput, NotFound, wrong_field
from cluster.formats.text import read_text
from cluster.message import Message
from cluster.node.host import node_config
from cluster.replica.tree import Tree

FOLDER = "priv/acme"


def account_path(name: str) -> str:
    if not domains.NAME.fullmatch(name):
        raise wrong_field("name", Message("must be like {example}", example=domains.DEFAULT_ACCOUNT))
    return f"{FOLDER}/{name}"


def account_names(tree: Tree) -> list[str]:
    return sorted(each.name for each in tree.listing(FOLDER) or () if domains.NAME.fullmatch(each.name))


def read_account(tree: Tree, name: str) -> dict[str, Any]:
    """Raises NotFound, Conflict."""
    if (data := tree.read(account_path(name))) is None:
        raise NotFound(
            Message("ACME account {name} does not exist. Register it under Datacenter → Options → ACME.", name=name)
        )
    with contextlib.suppress(ValueError):
        match json.loads(read_text(data).text):
            case {"directory": str(), "location": str(), "key": str()} as account:
                return dict(account)
    raise Conflict(Message("The file of ACME account {name} is damaged.", name=name))


def uses(tree: Tree) -> Iterator[tuple[str, str, str]]:
    """The node, account and plugin of every configured domain."""
    for node in tree.listing("nodes") or ():
        with contextlib.suppress(InvalidInput):  # such a node cannot order anything
            account, found = domains.read(node_config.read(tree, node.name).values)
            yield from ((node.name, account, each.plugin) for each in found)


def in_use(name: str, node: str) -> Conflict:
    return Conflict(Message("{name} is used by {node}. Change that node's ACME settings first.", name=name, node=node))
