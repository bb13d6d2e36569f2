"""The durable record of added nodes whose join has not completed. Only the SHA-256 of an undo token is stored."""

from __future__ import annotations

import hashlib
import hmac
from pathlib import Path

import msgspec

from cluster import codec
from cluster.membership.workflow.journal import read_record, replace_durably


class FormerEntry(msgspec.Struct, forbid_unknown_fields=True):
    """The nodelist entry that a forced addition replaced."""

    node_id: int
    votes: int
    addresses: dict[int, str]


class PendingMember(msgspec.Struct, forbid_unknown_fields=True):
    """The join is complete when the digest of the node's certificate differs from `certificate_digest`."""

    node: str
    token_sha256: str
    deadline_s: float
    certificate_digest: str = ""
    seen_online: bool = False
    former: FormerEntry | None = None

    def opens_with(self, token: str) -> bool:
        return hmac.compare_digest(token_digest(token), self.token_sha256)


class PendingMembers:
    def __init__(self, path: Path) -> None:
        self._path = path
        members = read_record(path, list[PendingMember], "nodes being added") or []
        self._members = {member.node: member for member in members}

    def all(self) -> tuple[PendingMember, ...]:
        return tuple(self._members.values())

    def get(self, node: str) -> PendingMember | None:
        return self._members.get(node)

    def put(self, member: PendingMember) -> None:
        self._save({**self._members, member.node: member})

    def drop(self, node: str) -> None:
        if node in self._members:
            self._save({name: member for name, member in self._members.items() if name != node})

    def _save(self, members: dict[str, PendingMember]) -> None:
        replace_durably(self._path, codec.to_json(list(members.values())))
        self._members = members


def token_digest(token: str) -> str:
    return hashlib.sha256(token.encode()).hexdigest()
