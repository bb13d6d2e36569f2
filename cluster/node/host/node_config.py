"""`nodes/<node>/config`: a node's notes, wake-on-LAN address and ACME domains."""

from __future__ import annotations

from collections.abc import Mapping

from cluster.acme import domains, plugins
from cluster.errors import wrong_field
from cluster.formats.key_values import KeyValues, read_key_values, write_key_values
from cluster.message import Message
from cluster.node.host import wake_on_lan
from cluster.node.proposals import check_digest
from cluster.node.store.operations import writes
from cluster.replica.operations import AnyOperation
from cluster.replica.tree import Tree
from cluster.replication.records import unchanged


def path_of(node: str) -> str:
    return f"nodes/{node}/config"


def read(tree: Tree, node: str) -> KeyValues:
    return read_key_values(tree.read(path_of(node)) or b"")


def changing(tree: Tree, node: str, changes: Mapping[str, str], digest: str) -> list[AnyOperation]:
    """An empty value deletes its key. Raises InvalidInput, Changed."""
    path, before = path_of(node), read(tree, node)
    check_digest(tree.read(path), digest)
    values = {key: value for key, value in before.values.items() if key not in changes}
    for key, text in changes.items():
        if key != "description" and text.strip():
            values[key] = _checked(tree, key, text.strip())
    if any(key.startswith("acme") and key in values for key in changes):
        domains.read(values)
    text = write_key_values(KeyValues(values, changes.get("description", before.description)))
    return [unchanged(tree, path), *writes({path: text.encode()})]


def _checked(tree: Tree, key: str, text: str) -> str:
    if key == "wakeonlan":
        return str(wake_on_lan.parse(text))
    if key == "acme":
        return domains.canonical_account_line(text)
    if key not in domains.KEYS:
        raise wrong_field(key, Message("is not supported"))
    domain = domains.parse(key, text)
    if domain.plugin not in plugins.read(tree.read(plugins.PATH) or b""):
        raise wrong_field(key, Message("ACME plugin {name} does not exist.", name=domain.plugin))
    return str(domain)
