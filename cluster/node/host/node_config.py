"""`nodes/<node>/config`: a node's notes, location, wake-on-LAN address, ACME domains and guest settings."""

from __future__ import annotations

from collections.abc import Mapping

from cluster.acme import domains, plugins
from cluster.errors import wrong_field
from cluster.formats.bounds import is_whole
from cluster.formats.key_values import (
    KeyValues,
    before_comment,
    read_key_values,
    read_property_string,
    write_key_values,
)
from cluster.message import Message
from cluster.node.host import wake_on_lan
from cluster.node.proposals import check_digest
from cluster.node.store.operations import writes
from cluster.replica.operations import AnyOperation
from cluster.replica.tree import Tree
from cluster.replication.records import unchanged

BALLOONING_TARGET, BOOT_DELAY = "ballooning-target", "startall-onboot-delay"
NUMBERS = {BALLOONING_TARGET: (80, 100), BOOT_DELAY: (0, 300)}  # the default and the maximum


def number(config: bytes | None, key: str) -> int:
    (default, maximum), text = NUMBERS[key], before_comment(read_key_values(config or b"").values.get(key, ""))
    return min(int(text), maximum) if is_whole(text) else default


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
    if key in NUMBERS:
        if not is_whole(text) or int(text) > NUMBERS[key][1]:
            raise wrong_field(key, Message("must be a number from 0 to {maximum}", maximum=NUMBERS[key][1]))
        return text
    if key == "wakeonlan":
        return str(wake_on_lan.parse(text))
    if key == "location":
        if not _is_location(text):
            raise wrong_field(key, Message("must be like {example}", example="latitude=48.2,longitude=16.4[,name=Lab]"))
        return text
    if key == "acme":
        return domains.canonical_account_line(text)
    if key not in domains.KEYS:
        raise wrong_field(key, Message("is not supported"))
    domain = domains.parse(key, text)
    if domain.plugin not in plugins.read(tree.read(plugins.PATH) or b""):
        raise wrong_field(key, Message("ACME plugin {name} does not exist.", name=domain.plugin))
    return str(domain)


def _is_location(text: str) -> bool:
    try:
        values = read_property_string(text)
        is_on_earth = abs(float(values.pop("latitude"))) <= 90 and abs(float(values.pop("longitude"))) <= 180
    except (ValueError, KeyError):
        return False
    return is_on_earth and len(values.pop("name", "")) <= 128 and not values and text.isprintable()
