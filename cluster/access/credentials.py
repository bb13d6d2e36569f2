"""Revokes everything that a user can sign in with. Pure."""

from __future__ import annotations

from typing import Protocol

from cluster.access.hashes import Hashes
from cluster.access.names import realm_of, split_token
from cluster.access.sessions import Sessions
from cluster.access.tfa import SecondFactors


class Credentials(Protocol):
    """Editable copies of the files."""

    @property
    def shadow(self) -> Hashes: ...

    @property
    def tokens(self) -> Hashes: ...

    @property
    def factors(self) -> SecondFactors: ...

    @property
    def sessions(self) -> Sessions: ...


def revoke(files: Credentials, user: str, until_s: int) -> None:
    """The password, token secrets and second factors, and the tickets that were issued up to `until_s`."""
    delete_password(files, user)
    for token in [each for each in files.tokens.of if split_token(each)[0] == user]:
        del files.tokens.of[token]
    files.factors.forget(user)
    files.sessions.end_all(user, until_s)


def delete_password(files: Credentials, user: str) -> None:
    if realm_of(user) == "pve":
        files.shadow.of.pop(user.rpartition("@")[0], None)
