"""Parsed views of the HA files in the store, cached until a file changes."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar

from cluster.availability import resources, rules, settings, status
from cluster.availability.status import AgentStatus, Status
from cluster.replica.operations import AnyOperation, Expect, Mkdir, Write, digest_of
from cluster.replica.tree import Tree

COMMANDS = "ha/crm_commands"
KINDS = {"qemu": "vm", "lxc": "ct"}
T = TypeVar("T")


class Files:
    def __init__(self, tree: Callable[[], Tree]) -> None:
        self._tree = tree
        self._cache: dict[str, tuple[bytes | None, Any]] = {}

    @property
    def tree(self) -> Tree:
        return self._tree()

    @property
    def resources(self) -> dict[str, resources.Resource]:
        return self._parsed(resources.PATH, lambda data: resources.parse(data)[0])

    @property
    def rules(self) -> tuple[rules.Rule, ...]:
        return self._parsed(rules.PATH, lambda data: rules.parse(data)[0])

    @property
    def settings(self) -> settings.Settings:
        return self._parsed(settings.PATH, settings.parse)

    @property
    def status(self) -> Status:
        return self._parsed(status.PATH, lambda data: status.read(data, Status) or Status())

    @property
    def commands(self) -> tuple[str, ...]:
        return self._parsed(COMMANDS, lambda data: tuple(data.decode(errors="replace").splitlines()))

    def agent(self, node: str) -> AgentStatus | None:
        return self._parsed(status.agent_path(node), lambda data: status.read(data, AgentStatus))

    def is_in_use(self) -> bool:
        return bool(self.resources or self.status.service_status or self.commands or self.status.disarm)

    def sid(self, guest_id: int) -> str | None:
        """The resource ID of a guest, whether or not HA manages it."""
        guest = self.tree.guests.get(guest_id)
        return f"{KINDS[guest.kind]}:{guest_id}" if guest and guest.kind in KINDS else None

    def owner(self, sid: str) -> str | None:
        """The node whose directory holds the guest's config."""
        guest_id = resources.guest_of(sid)
        return self.tree.guests[guest_id].node if self.sid(guest_id) == sid else None

    def is_managed(self, sid: str | None) -> bool:
        return sid in self.resources and self.resources[sid].state != "ignored"

    def manages(self, guest_id: int) -> bool:
        return self.is_managed(self.sid(guest_id))

    def read(self, path: str) -> bytes:
        return self.tree.read(path) or b""

    def unchanged(self, path: str) -> Expect:
        data = self.tree.read(path)
        return Expect(path, "" if data is None else digest_of(data))

    def replace(self, path: str, data: bytes) -> list[AnyOperation]:
        """The operations that write a file unless another writer changes it first."""
        return [self.unchanged(path), Mkdir(path.rpartition("/")[0], parents=True), Write(path, data)]

    def _parsed(self, path: str, parse: Callable[[bytes], T]) -> T:
        data, cached = self.tree.read(path), self._cache.get(path)
        if cached is None or cached[0] != data:
            cached = self._cache[path] = data, parse(data or b"")
        parsed: T = cached[1]
        return parsed
