"""Validates and commits the changes that users request: writes, restores and reapplied changes."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass

from cluster.access import user_cfg
from cluster.control.store_requests import StoreConflictRestore, StoreRestore, StoreWrite, SyntaxNote, SyntaxReport
from cluster.errors import InvalidInput
from cluster.membership import versions
from cluster.message import Message
from cluster.node.engine.configuration_check import ConfigurationCheck
from cluster.node.store.local_store import LocalStore
from cluster.replica.entry import clean
from cluster.replica.machine import CONFIGURATION
from cluster.replica.operations import AnyOperation, Remove, Write
from cluster.store import syntax
from cluster.store_files import advance_grants
from cluster.store_files.catalog import declaration_of
from cluster.store_files.masks import MASK

DOORS = ("api", "cli", "page")


@dataclass(frozen=True)
class Editor:
    store: LocalStore
    check: ConfigurationCheck
    activate_configuration: Callable[[], Awaitable[None]]

    async def validate(self, path: str, data: bytes) -> SyntaxReport:
        path = clean(path)
        report = await self._check_syntax(path, data)
        if problem := await self.lost_secret(path, data):
            report["errors"] = [*_whole_file([problem]), *report["errors"]]
        return report

    async def lost_secret(self, path: str, data: bytes) -> str:
        """An error message if `data` is a masked copy, so that saving it would destroy a secret."""
        stored = self.store.tree.read(path)
        if not stored or MASK.encode() not in data or (secrets := declaration_of(path).secrets) is None:
            return ""
        if await asyncio.to_thread(lambda: secrets.count_masks(data) <= secrets.count_masks(stored)):
            return ""
        return Message("{path} contains a masked secret. Replace {mask} with the real value.", path=path, mask=MASK)

    async def _check_syntax(self, path: str, data: bytes) -> SyntaxReport:
        if path == user_cfg.PATH:
            users = user_cfg.parse(data)
            warnings = _whole_file([*map(str, users.notes), *advance_grants.warnings(self.store.tree, users)])
            return {"grammar": "users and rights", "errors": [], "warnings": warnings}
        if path == CONFIGURATION:
            verdict = await self.check.validate(data)
            return {"grammar": path, "errors": _whole_file(verdict.errors), "warnings": _whole_file(verdict.warnings)}
        errors = [SyntaxNote(line=error.line, sentence=error.sentence) for error in syntax.check(path, data)]
        return {"grammar": syntax.kind_of(path), "errors": errors, "warnings": []}

    async def commit(
        self, operations: Sequence[AnyOperation], request: StoreWrite | StoreRestore | StoreConflictRestore
    ) -> list[int]:
        """Returns the revision. A new corosync.conf is always validated, and then activated."""
        if request.door not in DOORS:
            raise InvalidInput(f"{request.door} is not an entry point of the store.")
        before = self.store.document()
        revision = await self.store.driver.propose(
            await self.check.admit(operations),
            user=request.user,
            door=request.door,
            request_id=request.request_id,
            timeout_s=request.timeout_s,
        )
        written = {clean(each.path) for each in operations if isinstance(each, Write | Remove)}
        after = self.store.document() if CONFIGURATION in written else None
        if before and after and not versions.needs_restart(before, after):  # otherwise each node restarts corosync
            await self.activate_configuration()
        return [revision.epoch, revision.index]


def _whole_file(sentences: Iterable[str]) -> list[SyntaxNote]:
    return [{"line": 0, "sentence": sentence} for sentence in sentences]
