"""Guests that run while their node joins a cluster need their configs afterwards. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping

from cluster.errors import Conflict
from cluster.guests import adoption
from cluster.guests.config import parse
from cluster.guests.keys import Kind
from cluster.membership import references
from cluster.membership.join.import_plan import STORAGE, Taken
from cluster.message import Message


def check_ids(running: frozenset[int], theirs: Taken) -> None:
    """A running guest cannot be renumbered. Raises Conflict."""
    if ids := ", ".join(map(str, sorted(theirs.guests & running))):
        raise Conflict(
            Message("Shut down these guests first, because their IDs are in use and will change: {ids}.", ids=ids)
        )


def essential_files(own: Mapping[str, bytes], node: str, running: frozenset[int], theirs: Taken) -> dict[str, bytes]:
    """What a join without import must still keep: running and adopted guests, their firewall files and storages.

    libvirt no longer defines an adopted VM. A node that rejoins needs no config that the cluster still has for it.
    """
    files: dict[str, bytes] = {}
    for path, data in own.items():
        guest = references.GUEST.fullmatch(path)
        if guest is None or guest[1] != node or path in theirs.files:
            continue
        if int(guest[2]) in running or adoption.is_adopted(parse(data, _kind(path))):
            files |= {each: own[each] for each in (path, f"firewall/{guest[2]}.fw") if each in own}
    named = {name for data in files.values() for name in re.findall(rb"([A-Za-z][\w.-]*):(?=\S)", data)}
    used = [
        lines for lines in references.sections(own.get(STORAGE, b"")) if lines[0].partition(b":")[2].strip() in named
    ]
    return files | {STORAGE: b"".join(line for lines in used for line in lines)} if used else files


def _kind(path: str) -> Kind:
    return Kind.CONTAINER if "/lxc/" in path else Kind.MACHINE
