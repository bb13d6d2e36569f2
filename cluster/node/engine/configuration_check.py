"""Validates corosync.conf before any user's change to it is committed, finally with corosync itself.

Workflows verify their own changes and bypass this check.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from cluster.corosync import conf
from cluster.errors import Forbidden, InvalidInput, QuireError
from cluster.message import Message, joined
from cluster.node.engine.backend import Backend
from cluster.node.engine.configuration import members_of
from cluster.node.store.local_store import LocalStore
from cluster.replica.entry import clean
from cluster.replica.machine import CONFIGURATION
from cluster.replica.operations import Expect, Remove, Rename, Write, digest_of
from cluster.replica.tree import AnyOperation, Tree


@dataclass(frozen=True, slots=True)
class Verdict:
    errors: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()


class ConfigurationCheck:
    def __init__(self, local_store: LocalStore, backend: Backend) -> None:
        self._local_store, self._backend = local_store, backend

    async def judge(self, data: bytes) -> Verdict:
        """`data` in the place of what holds now."""
        active = self._local_store.document()
        data = conf.as_corosync_reads(data)
        try:
            document = members_of(data)
        except QuireError as error:
            return Verdict((error.message,))
        if active is not None and document.root == active.root:
            return Verdict(tuple(map(str, document.notes)))
        if active is not None and document.config_version <= active.config_version:
            sentence = Message(
                "config_version must be greater than the active one, {version}.", version=active.config_version
            )
            return Verdict((sentence,))
        verified = conf.verify(document)
        refusal = "" if verified.errors else await self._backend.check(data)
        if refusal:
            return Verdict((Message("corosync rejects this configuration: {refusal}", refusal=refusal),))
        return Verdict(verified.errors, (*verified.warnings, *_no_longer_listed(active, document)))

    async def admit(self, operations: Sequence[AnyOperation]) -> list[AnyOperation]:
        """The operations, with corosync.conf as corosync reads it. Raises `InvalidInput`, and `Forbidden` where the
        members would be without any."""
        tree, admitted = self._local_store.tree, list(operations)
        before, data = tree.read(CONFIGURATION), _after(tree, admitted)
        if data == before:
            return admitted
        if data is None:
            if not self._local_store.clustered:
                return admitted
            raise Forbidden(
                Message(
                    "corosync.conf defines the cluster's members and cannot be deleted. To take this node out, "
                    "leave the cluster."
                )
            )
        verdict = await self.judge(data)
        if verdict.errors:
            raise InvalidInput(joined(verdict.errors), fields={"text": verdict.errors[0]})
        for one in operations:  # what is moved there is what was looked at
            if isinstance(one, Rename) and clean(one.target) == CONFIGURATION and tree.read(one.source) == data:
                admitted.insert(0, Expect(one.source, digest_of(data)))
        plain = conf.as_corosync_reads(data)
        return admitted if plain == data else [*admitted, Write(CONFIGURATION, plain)]


def _after(tree: Tree, operations: Sequence[AnyOperation]) -> bytes | None:
    """What corosync.conf holds once these are done; None where there is none."""
    written: dict[str, bytes | None] = {}

    def read(path: str) -> bytes | None:
        return written[path] if path in written else tree.read(path)

    for one in operations:
        if isinstance(one, Write):
            written[clean(one.path)] = one.data
        elif isinstance(one, Remove):
            written[clean(one.path)] = None
        elif isinstance(one, Rename):
            source, target = clean(one.source), clean(one.target)
            if source != target:
                written[target], written[source] = read(source), None
    return read(CONFIGURATION)


def _no_longer_listed(active: conf.Document | None, document: conf.Document) -> list[str]:
    gone = [node.name for node in (active.nodes() if active is not None else ()) if document.node(node.name) is None]
    return [
        Message(
            "{name} is no longer listed, but is not removed: it rejoins when its entry is restored. To "
            "remove a node permanently, use the Cluster page.",
            name=name,
        )
        for name in gone
    ]
