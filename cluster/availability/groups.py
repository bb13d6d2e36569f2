"""HA groups, each stored as the node affinity rule `ha-group-NAME`. The master sees only rules and resources."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from urllib.parse import unquote

from cluster.availability import rules
from cluster.errors import NotFound
from cluster.formats import sections


@dataclass(frozen=True, slots=True)
class Group:
    nodes: str
    members: tuple[str, ...]
    restricted: bool
    nofailback: bool
    comment: str

    @property
    def node_names(self) -> list[str]:
        return [each.partition(":")[0] for each in self.nodes.split(",")]


def parse(data: bytes) -> dict[str, Group]:
    """The groups in `ha/rules.cfg`, by name."""
    return {
        each.properties["group"]: Group(
            ",".join(each.listed("nodes")),
            tuple(each.listed("resources")),
            each.is_on("strict"),
            each.is_on("nofailback"),
            unquote(each.properties.get("comment", "")),
        )
        for each in sections.parse(data).sections
        if rules.is_group(each)
    }


def find(data: bytes, name: str) -> Group:
    if (group := parse(data).get(name)) is None:
        raise NotFound(f"no such ha group '{name}'")
    return group


def memberships(data: bytes) -> dict[str, str]:
    """The group of each resource that has one."""
    return {sid: name for name, group in parse(data).items() for sid in group.members}


def changed(data: bytes, name: str, values: Mapping[str, str | None] | None) -> bytes:
    """Like `rules.changed`, with the keys of a group."""
    if values is not None:
        values = {"group": name} | {"strict" if key == "restricted" else key: text for key, text in values.items()}
    return rules.changed(data, rules.GROUP_PREFIX + name, rules.NODE_AFFINITY, values)


def with_member(data: bytes, sid: str, name: str | None) -> bytes:
    """Move the resource to this group, or to none. Raises NotFound."""
    if old := memberships(data).get(sid):
        left = [each for each in find(data, old).members if each != sid]
        data = changed(data, old, {"resources": ",".join(left) or None})
    return changed(data, name, {"resources": ",".join([*find(data, name).members, sid])}) if name else data


def without_failback(data: bytes) -> set[str]:
    """The members of the groups that have `nofailback`."""
    return {sid for group in parse(data).values() if group.nofailback for sid in group.members}
