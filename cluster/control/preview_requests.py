"""Requests for the consequences of a change that has not been made. Any node answers them, and nothing is written."""

from __future__ import annotations

from typing import Literal, NotRequired, TypedDict

from cluster.control.request import Request


class Consequence(TypedDict):
    level: Literal["bad", "warning", "info", "good"]  # "bad" if the change would be refused
    text: str
    subject: NotRequired[str]  # the guest, if the change affects several


class PreviewChange(Request[list[Consequence]], tag="preview.change"):
    """`values` are in the API's format, and an empty one deletes its key."""

    vmid: int
    values: dict[str, str]
    user: str
    lost_replica: str = ""  # the target of a replication job that is removed


class PreviewRestore(Request[list[Consequence]], tag="preview.restore"):
    """For overwriting a guest. Without `storage`, the disks return to the storages in the backup's `config`."""

    vmid: int
    config: str
    storage: str
    user: str


class PreviewNewGuest(Request[list[Consequence]], tag="preview.new-guest"):
    """For `count` equal guests. With `source`, they are clones whose disks are copied to `storage`."""

    node: str
    user: str
    type: Literal["qemu", "lxc"] = "qemu"
    values: dict[str, str] = {}
    vmid: int | None = None
    pool: str = ""
    ha: bool = False
    start: bool = False
    count: int = 1
    source: int | None = None
    snapshot: str = ""
    storage: str = ""


class PreviewHaState(Request[list[Consequence]], tag="preview.ha-state"):
    """For enabling HA, or changing the requested state."""

    sid: str
    state: str
    user: str


class PreviewHaRule(Request[list[Consequence]], tag="preview.ha-rule"):
    rule: str
    type: str
    values: dict[str, str]
    user: str


class PreviewColocation(Request[dict[str, str]], tag="preview.colocation"):
    """By guest ID, the HA rule that forbids migrating all of these guests to one node."""

    vmids: list[int]
    user: str


class PreviewArrivals(Request[list[Consequence]], tag="preview.arrivals"):
    """The combined effect of migrations that each source node has found possible."""

    vmids: list[int]
    target: str
    user: str


class PreviewStorage(Request[list[Consequence]], tag="preview.storage"):
    """`values` are in the API's format, and an empty one deletes its key. None removes the storage."""

    storage: str
    values: dict[str, str] | None
    user: str


class PreviewMapping(Request[list[Consequence]], tag="preview.mapping"):
    """`nodes` are those that would have an entry."""

    kind: Literal["pci", "usb", "dir"]
    name: str
    nodes: list[str]
    user: str
