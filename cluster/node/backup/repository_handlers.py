"""The handler that accepts or creates a storage's restic repository."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.control.storage_requests import AcceptRepository
from cluster.node.access import require
from cluster.node.backup.repositories import Repositories
from cluster.node.dispatch import handles


@dataclass(frozen=True)
class RepositoryHandlers:
    repositories: Repositories

    @handles(AcceptRepository, require.root)  # the repository is reached with root's keys
    async def accept(self, request: AcceptRepository) -> str:
        return await self.repositories.accept(request)
