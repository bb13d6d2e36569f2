"""The record of planned downtime: which hosts are away, and which `noout` flags are Quire's."""

from __future__ import annotations

from typing import Literal

import msgspec

from cluster.replica.tree import Tree

PATH = "ceph/downtime.json"
ABSENCE_S = 3600  # after that, a host counts as failed, and Ceph may restore its copies elsewhere

# `changing` is written before a command to Ceph. A `foreign` flag was there already, and is never cleared.
Flag = Literal["changing", "set", "foreign"]


class Absence(msgspec.Struct, frozen=True):
    """A reboot or shutdown. The `stopped` daemons did not run before it, and are not awaited afterwards."""

    boot_id: str
    since: int
    stopped: tuple[str, ...] = ()


class Record(msgspec.Struct, omit_defaults=True):
    flags: dict[str, Flag] = {}
    absences: dict[str, Absence] = {}


def read(tree: Tree) -> Record:
    data = tree.read(PATH)
    try:
        return msgspec.json.decode(data, type=Record) if data else Record()
    except msgspec.DecodeError:
        return Record()
