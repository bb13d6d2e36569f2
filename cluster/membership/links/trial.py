"""The record of a link change that is pending confirmation.

It is committed together with the first change, so every node has it on disk before corosync reloads. Confirming deletes
it, which needs a majority and therefore proves that the new links work. Otherwise every node reverts to `fallback`
after the timeout, even without quorum."""

from __future__ import annotations

import msgspec
from msgspec.structs import replace

from cluster import codec
from cluster.corosync import conf
from cluster.errors import Conflict, InvalidInput
from cluster.membership.versions import addresses_in
from cluster.message import Message
from cluster.replica.operations import AnyOperation
from cluster.replica.tree import Tree
from cluster.replication.records import unchanged

PATH = "priv/link-trial.json"
CONFIRM_MIN_S, CONFIRM_MAX_S = 20, 600
PENDING = Message("A link change is already pending. Confirm or revert it first.")
BETWEEN_S = 4.0  # at most, for each step of a revert


class Trial(msgspec.Struct, frozen=True):
    """Each node counts `lasts_s` from when it receives the record. `deadline_s` (Unix time) is for display.
    `fallback` and `wanted` are the complete corosync.conf before and after the change."""

    id: str
    user: str
    deadline_s: float
    lasts_s: int
    fallback: str
    wanted: str

    def from_now(self, now_s: float) -> Trial:
        """The timeout starts with the first change, after the checks."""
        return replace(self, deadline_s=now_s + self.lasts_s)


def encode(trial: Trial) -> bytes:
    return codec.to_json(trial)


def decode(data: bytes | None) -> Trial | None:
    """None if there is no readable record."""
    if data is None:
        return None
    try:
        return msgspec.json.decode(data, type=Trial)
    except msgspec.DecodeError:
        return None


def lasts_s(confirm_s: int, steps: int) -> int:
    """How long to wait so that all steps are reverted within `confirm_s`. Raises InvalidInput."""
    left_s = confirm_s - round(BETWEEN_S * steps)
    if not CONFIRM_MIN_S <= confirm_s <= CONFIRM_MAX_S or left_s < confirm_s / 3:
        least = max(CONFIRM_MIN_S, round(BETWEEN_S * steps * 1.5))
        message = Message(
            "The confirmation timeout must be from {least} to {most} seconds.", least=least, most=CONFIRM_MAX_S
        )
        raise InvalidInput(message, fields={"confirm-s": message})
    return left_s


def check_whole(trial: Trial, version: int) -> None:
    """Raises Conflict while steps remain, because a link that was removed to change its addresses would stay
    removed, and once a revert has begun. `version` is the highest one of corosync.conf that this node has."""
    wanted = conf.parse(trial.wanted).config_version
    if version < wanted:
        raise Conflict(Message("The links are still being changed. Confirm the change once that is done."))
    if version > wanted:
        raise Conflict(Message("The link change is already being reverted."))


def is_on_trial(trial: Trial, local: conf.Document) -> bool:
    """Whether a host's file is still to be reverted. One with other addresses comes from a later change or repair."""
    wanted, fallback = conf.parse(trial.wanted), conf.parse(trial.fallback)
    known = addresses_in(wanted).items() | addresses_in(fallback).items()
    return local.config_version < fallback.config_version and addresses_in(local).items() <= known


def confirmed(trial: Trial) -> bytes:
    """A node that misses the confirmation reverts on its own, and the higher version of its file must not win later."""
    return conf.render(conf.raise_version(conf.parse(trial.wanted), conf.parse(trial.fallback).config_version)).encode()


def is_fallback(tree: Tree, local: conf.Document) -> bool:
    trial = decode(tree.read(PATH))
    return trial is not None and local.source == trial.fallback.encode()


def check_none(tree: Tree) -> None:
    if decode(tree.read(PATH)) is not None:
        raise Conflict(PENDING)


def exclusion(tree: Tree) -> AnyOperation:
    """The condition for any other change of corosync.conf, which a revert would undo. Raises Conflict."""
    check_none(tree)
    return unchanged(tree, PATH)
