"""Validates corosync.conf before any user's change to it is committed, finally with corosync itself.

Workflows verify their own changes and bypass this check.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from cluster.corosync import conf
from cluster.errors import Busy, Conflict, Forbidden, InvalidInput, QuireError
from cluster.membership import ceph
from cluster.membership.links import trial
from cluster.message import Message, joined
from cluster.node.engine.backend import Backend
from cluster.node.engine.configuration import parse_cluster
from cluster.node.store.local_store import LocalStore
from cluster.replica.entry import clean
from cluster.replica.machine import CONFIGURATION
from cluster.replica.operations import Expect, Remove, Rename, Write, digest_of
from cluster.replica.tree import AnyOperation, Tree


@dataclass(frozen=True, slots=True)
class Findings:
    errors: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()


class ConfigurationCheck:
    def __init__(self, local_store: LocalStore, backend: Backend) -> None:
        self._local_store, self._backend = local_store, backend

    async def validate(self, data: bytes) -> Findings:
        """Check `data` as a replacement for the active corosync.conf."""
        active = self._local_store.document()
        data = conf.as_corosync_reads(data)
        try:
            document = parse_cluster(data)
        except QuireError as error:
            return Findings((error.message,))
        if active is not None and document.root == active.root:
            return Findings(tuple(map(str, document.notes)))
        if active is not None and document.config_version <= active.config_version:
            problem = Message(
                "config_version must be greater than the active one, {version}.", version=active.config_version
            )
            return Findings((problem,))
        for node in active.nodes() if active is not None else ():
            if document.node(node.name) is None and (obstacle := ceph.obstacle_in(self._local_store.tree, node.name)):
                return Findings((obstacle,))
        verified = conf.verify(document)
        refusal = "" if verified.errors else await self._backend.check(data)
        if refusal:
            return Findings((Message("corosync rejects this configuration: {refusal}", refusal=refusal),))
        return Findings(verified.errors, (*verified.warnings, *_no_longer_listed(active, document)))

    async def is_only_rejected(self, document: conf.Document, alternative: conf.Document) -> bool:
        """Whether corosync rejects the first file for its own content, and not for a fault of the host."""
        rejects = self._backend.check
        return bool(await rejects(document.source)) and not await rejects(conf.render(alternative).encode())

    async def admit(self, operations: Sequence[AnyOperation]) -> list[AnyOperation]:
        """The operations, with corosync.conf normalized. Raises InvalidInput, Busy, Forbidden."""
        tree, admitted = self._local_store.tree, list(operations)
        before, data = tree.read(CONFIGURATION), _content_after(tree, admitted)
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
        try:
            admitted.insert(0, trial.exclusion(tree))
        except Conflict as error:
            raise Busy(error.message) from None  # EBUSY in the mount
        findings = await self.validate(data)
        if findings.errors:
            raise InvalidInput(joined(findings.errors), fields={"text": findings.errors[0]})
        for each in operations:  # the renamed file must still be the one that was validated
            if isinstance(each, Rename) and clean(each.target) == CONFIGURATION and tree.read(each.source) == data:
                admitted.insert(0, Expect(each.source, digest_of(data)))
        normalized = conf.as_corosync_reads(data)
        return admitted if normalized == data else [*admitted, Write(CONFIGURATION, normalized)]


def _content_after(tree: Tree, operations: Sequence[AnyOperation]) -> bytes | None:
    """The content of corosync.conf after the operations, or None if it does not exist."""
    written: dict[str, bytes | None] = {}

    def read(path: str) -> bytes | None:
        return written[path] if path in written else tree.read(path)

    for each in operations:
        if isinstance(each, Write):
            written[clean(each.path)] = each.data
        elif isinstance(each, Remove):
            written[clean(each.path)] = None
        elif isinstance(each, Rename):
            source, target = clean(each.source), clean(each.target)
            if source != target:
                written[target], written[source] = read(source), None
    return read(CONFIGURATION)


def _no_longer_listed(active: conf.Document | None, document: conf.Document) -> list[str]:
    missing = [node.name for node in (active.nodes() if active is not None else ()) if document.node(node.name) is None]
    return [
        Message(
            "{name} is no longer listed, but is not removed: it rejoins when its entry is restored. To "
            "remove a node permanently, use the Cluster page.",
            name=name,
        )
        for name in missing
    ]
