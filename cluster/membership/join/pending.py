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
        # A separate file, because 0.3.0 rejects unknown fields in the other after a downgrade.
        self._join_tokens_path = path.with_suffix(".tokens.json")
        self._join_tokens = read_record(self._join_tokens_path, dict[str, str], "join tokens in use") or {}

    def all(self) -> tuple[PendingMember, ...]:
        return tuple(self._members.values())

    def get(self, node: str) -> PendingMember | None:
        return self._members.get(node)

    def join_token(self, node: str) -> str:
        """The ID of the token with which the pending node was added, or ""."""
        return self._join_tokens.get(node, "") if node in self._members else ""

    def set_join_token(self, node: str, token_id: str) -> None:
        tokens = {name: each for name, each in (self._join_tokens | {node: token_id}).items() if each}
        if tokens != self._join_tokens:
            replace_durably(self._join_tokens_path, codec.to_json(tokens))
            self._join_tokens = tokens

    def put(self, member: PendingMember) -> None:
        self._save({**self._members, member.node: member})

    def drop(self, node: str) -> None:
        if node in self._members:
            self._save({name: member for name, member in self._members.items() if name != node})
        self.set_join_token(node, "")

    def _save(self, members: dict[str, PendingMember]) -> None:
        replace_durably(self._path, codec.to_json(list(members.values())))
        self._members = members


def token_digest(token: str) -> str:
    return hashlib.sha256(token.encode()).hexdigest()
