"""The rule that a stored secret never follows a changed address. Pure.

A user who may edit a notification target, realm or storage cannot read its secret, but could have it sent to a server
of their own. root@pam is exempt, because it can read every secret.
"""

from __future__ import annotations

from collections.abc import Collection

from cluster.access.names import ROOT
from cluster.errors import InvalidInput
from cluster.message import Message

# The servers that may receive a secret. Each has every setting that selects, authenticates or encrypts its connection.
Addresses = frozenset[tuple[str, ...]]

_MOVED = Message("must be entered again, because the address or the connection's security settings have changed")
_LEFT_OVER = Message("is already stored under this name; enter it again, or choose another name")


def check_kept(kept: Collection[str], before: Addresses | None, after: Addresses, user: str) -> None:
    """`kept` are the parameters whose stored secrets a change neither replaces nor deletes. `before` is None for a new
    object. Derive `after` from the file as it will be parsed, not from the request. Raises InvalidInput."""
    if kept and user != ROOT and (before is None or not after <= before):
        raise InvalidInput(
            Message("A stored secret cannot be used for a new address. Enter the secret again."),
            fields=dict.fromkeys(kept, _LEFT_OVER if before is None else _MOVED),
        )
