"""Guests that run while their node joins a cluster need their configs afterwards. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping

from cluster.availability import status
from cluster.ceph import config as ceph
from cluster.errors import Conflict
from cluster.guests import adoption
from cluster.guests.config import parse
from cluster.membership import references
from cluster.membership.join.import_plan import CLUSTER_RULES, STORAGE
from cluster.membership.join.in_use import Taken, kind_of, storage_sections
from cluster.message import Message
from cluster.network.sdn import files as sdn
from cluster.storage import secrets
from cluster.storage.ceph import lockout
from cluster.store_files.catalog import declaration_of, guest_of
from cluster.store_files.declaration import Join


def check_ids(running: frozenset[int], theirs: Taken) -> None:
    """A running guest cannot be renumbered. Raises Conflict."""
    if ids := ", ".join(map(str, sorted(theirs.guests & running))):
        raise Conflict(
            Message("Shut down these guests first, because their IDs are in use and will change: {ids}.", ids=ids)
        )


def essential_files(own: Mapping[str, bytes], node: str, running: frozenset[int], theirs: Taken) -> dict[str, bytes]:
    """What a join without import must still keep: running and adopted guests, with their files, storages and mappings.

    libvirt no longer defines an adopted VM. A node that rejoins needs no config that the cluster still has for it.
    """
    files: dict[str, bytes] = {}
    for path, data in own.items():
        guest = references.GUEST.fullmatch(path)
        if guest is None or guest[1] != node or path in theirs.files:
            continue
        if int(guest[2]) in running or adoption.is_adopted(parse(data, kind_of(path))):
            files[path] = data
    if not files:
        return {}
    ids = references.guests_in(files)
    named = {name.decode() for data in files.values() for name in re.findall(rb"([A-Za-z][\w.-]*):(?=\S)", data)}
    used = {head: lines for head, lines in storage_sections(own.get(STORAGE, b"")) if head.partition(": ")[2] in named}
    needed = {each.format(name) for each in secrets.ALL_FILES for name in named}
    needed |= {sdn.RUNNING, CLUSTER_RULES}  # not imported, but the plan names the guests that depend on them
    needed.add(status.PATH)  # not imported either; it shows whether a former cluster may have the same guests
    if any(head.startswith(("rbd:", "cephfs:")) for head in used):
        needed |= {ceph.CONF, ceph.DEPLOYMENT, lockout.PATH}
    for path, data in own.items():
        rule = declaration_of(path).join
        if path in needed or rule is Join.MAPPINGS or (rule is Join.WITH_GUEST and guest_of(path) in ids):
            files[path] = data
    return files | {STORAGE: b"".join(line for lines in used.values() for line in lines)} if used else files
