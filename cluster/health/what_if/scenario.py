"""Parses a scenario from the API or the command line: `beta,gamma`, `alpha,beta/gamma`, `1,alpha:0`.

Unknown nodes and links are refused, not ignored.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from cluster.errors import InvalidInput
from cluster.health.what_if.outcome import Scenario
from cluster.message import Message
from cluster.model import Node


def read(
    nodes: Sequence[Node], off: str = "", split: str = "", links: str = "", *, witness: bool = True, anew: bool = False
) -> Scenario:
    """`witness` is whether the QDevice is reachable. Raises InvalidInput with a reason for each field."""
    problems: dict[str, str] = {}
    known = {node.name for node in nodes}
    gone = frozenset(_words(off, ","))
    groups = tuple(frozenset(_words(group, ",")) for group in split.split("/")) if split.strip("/ ") else ()
    groups = tuple(group for group in groups if group)
    unknown = sorted(gone - known)
    if unknown:
        problems["off"] = _no_node(unknown)
    unknown = sorted(frozenset().union(*groups) - known)
    if unknown:
        problems["split"] = _no_node(unknown)
    elif sum(map(len, groups)) != len(frozenset().union(*groups)):
        problems["split"] = Message("a node is in two groups")
    links_off = _links(nodes, links, problems)
    if problems:
        raise InvalidInput(Message("The scenario is invalid."), fields=problems)
    return Scenario(gone, groups, links_off, not witness, anew)


def _links(nodes: Sequence[Node], text: str, problems: dict[str, str]) -> dict[str, frozenset[int]]:
    ends = {(node.name, link.number) for node in nodes for link in node.links}
    ends |= {("", number) for _, number in ends}
    found: dict[str, set[int]] = {}
    for word in _words(text, ","):
        name, _, number = word.rpartition(":")
        if not (number.isdecimal() and len(number) < 3 and (name, int(number)) in ends):
            problems["links"] = Message(
                "{link} is not a link number, or a node and link number like alpha:0", link=word
            )
        else:
            found.setdefault(name, set()).add(int(number))
    return {name: frozenset(numbers) for name, numbers in found.items()}


def _words(text: str, between: str) -> Iterable[str]:
    return (word.strip() for word in text.split(between) if word.strip())


def _no_node(names: Collection[str]) -> str:
    return Message("no node of this cluster has the name {names}", names=", ".join(names))
