"""The access control files in the store: each parsed once per version, and changed by compare-and-set.

A change to several files is one log entry, so that a user and their password are written together. After a concurrent
change, the files are read again and the edit is repeated.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from cluster.access import domains, hashes, reserve, sessions, tfa, user_cfg
from cluster.access.hashes import Hashes
from cluster.access.sessions import Sessions
from cluster.access.tfa import SecondFactors
from cluster.access.user_cfg import UserConfig
from cluster.conflicts import read_modify_write
from cluster.errors import Busy
from cluster.formats.sections import Section
from cluster.message import Message
from cluster.node.store.local_store import LocalStore
from cluster.replica.operations import Expect, Mkdir, Remove, Write, digest_of
from cluster.replica.tree import AnyOperation, Tree
from cluster.store_files import user_records

T = TypeVar("T")


@dataclass(frozen=True)
class _File(Generic[T]):
    path: str
    parse: Callable[[bytes], T]
    render: Callable[[T], bytes]


_USERS = _File(user_cfg.PATH, user_cfg.parse, user_cfg.render)
_REALMS = _File[dict[str, Section]](domains.PATH, domains.parse, domains.render)
_SHADOW = _File(hashes.SHADOW, hashes.parse_shadow, hashes.render_shadow)
_TOKENS = _File(hashes.TOKENS, hashes.parse_tokens, hashes.render_tokens)
_FACTORS = _File(tfa.PATH, tfa.parse, tfa.render)
_SESSIONS = _File(sessions.PATH, sessions.parse, sessions.render)


class Directory:
    """The parsed files are shared: do not modify them. A damaged file, except `user.cfg`, may raise InvalidInput."""

    def __init__(self, store: LocalStore) -> None:
        self._store = store
        self._parsed: dict[str, tuple[bytes | None, Any]] = {}

    def users(self) -> UserConfig:
        return self._current(_USERS)

    def realms(self) -> dict[str, Section]:
        return self._current(_REALMS)

    def shadow(self) -> Hashes:
        return self._current(_SHADOW)

    def tokens(self) -> Hashes:
        return self._current(_TOKENS)

    def factors(self) -> SecondFactors:
        return self._current(_FACTORS)

    def sessions(self) -> Sessions:
        return self._current(_SESSIONS)

    def read(self, path: str) -> bytes | None:
        return self._store.tree.read(path)

    def draft(self) -> Draft:
        return Draft(self._store.tree)

    async def change(self, edit: Callable[[Draft], T], *, user: str, door: str = "api", essential: bool = False) -> T:
        """Applies `edit` to a draft, commits the difference, and returns the result of `edit`.

        An `essential` change may use part of the space that is reserved for administrators.
        """

        def check_size(path: str, before: bytes, after: bytes) -> None:
            if door != "node" and path in (_USERS.path, _TOKENS.path):
                reserve.check(path, before, after, self.users(), user, essential=essential)

        async def attempt() -> T:
            draft = self.draft()
            result = edit(draft)
            if operations := draft.operations(check_size):
                await self._store.driver.propose(operations, user=user, door=door)
            return result

        exhausted = Busy(Message("The same files are being changed concurrently. Try again."))
        return await read_modify_write(attempt, exhausted)

    def _current(self, file: _File[T]) -> T:
        data = self.read(file.path)
        cached: tuple[bytes | None, T] | None = self._parsed.get(file.path)
        if cached is None or cached[0] is not data:  # every write replaces the bytes object
            cached = self._parsed[file.path] = (data, file.parse(data or b""))
        return cached[1]


class Draft:
    """Editable copies of the files, made on first use."""

    def __init__(self, tree: Tree) -> None:
        self.tree = tree
        self._copies: dict[_File[Any], tuple[Any, bytes]] = {}  # each with its rendering before the edit
        self._raw: dict[str, bytes | None] = {}
        self._former_ids: set[str] = set()

    @property
    def users(self) -> UserConfig:
        if _USERS not in self._copies:
            self._former_ids = user_records.auth_ids(self._copy(_USERS))
        return self._copy(_USERS)

    @property
    def realms(self) -> dict[str, Section]:
        return self._copy(_REALMS)

    @property
    def shadow(self) -> Hashes:
        return self._copy(_SHADOW)

    @property
    def tokens(self) -> Hashes:
        return self._copy(_TOKENS)

    @property
    def factors(self) -> SecondFactors:
        return self._copy(_FACTORS)

    @property
    def sessions(self) -> Sessions:
        return self._copy(_SESSIONS)

    def put(self, path: str, data: bytes | None) -> None:
        """Replaces any other file; None deletes it."""
        self._raw[path] = data

    def operations(self, check: Callable[[str, bytes, bytes], None]) -> list[AnyOperation]:
        """`check` gets the path, old content and new content of each edited copy, and may raise."""
        changed: dict[str, bytes | None] = {}
        for file, (copy, before) in self._copies.items():
            if (text := file.render(copy)) != before:
                check(file.path, before, text)
                changed[file.path] = text
        if user_cfg.PATH in changed:
            changed |= user_records.pruned(self.tree, self._former_ids, self.users, self.tree.read)
        changed |= {path: data for path, data in self._raw.items() if data != self.tree.read(path)}
        operations: list[AnyOperation] = [
            Expect(path, "" if (old := self.tree.read(path)) is None else digest_of(old)) for path in changed
        ]
        for path, new in changed.items():
            if new is not None and "/" in path:
                operations.append(Mkdir(path.rpartition("/")[0], parents=True))
            operations.append(Remove(path, missing_ok=True) if new is None else Write(path, new))
        return operations

    def _copy(self, file: _File[T]) -> T:
        if file not in self._copies:
            parsed = file.parse(self.tree.read(file.path) or b"")
            self._copies[file] = (parsed, file.render(parsed))
        copy: T = self._copies[file][0]
        return copy
