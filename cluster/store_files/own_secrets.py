"""Lists the secrets in the store that only an administrator can change. Pure."""

from __future__ import annotations

from collections.abc import Mapping

from cluster.message import Message, listed
from cluster.store_files.catalog import FILES, declaration_of
from cluster.store_files.declaration import Readers, compiled

PATHS_SHOWN = 4
_KINDS = {
    Message("User passwords"): ("priv/shadow.cfg",),
    Message("API tokens"): ("priv/token.cfg",),
    Message("Second factors and recovery keys"): ("priv/tfa.cfg",),
    Message("LDAP passwords"): ("priv/realm/*",),
    Message("Storage passwords and keys"): ("priv/storage/*", "priv/ceph/*"),
    Message("Ceph keys"): ("priv/ceph.*.keyring", "ceph/*.keyring"),
    Message("Fence device passwords"): ("priv/fence.cfg", "ha/fence.cfg"),
    Message("Notification secrets"): ("priv/alerts.cfg",),
    Message("ACME accounts and DNS credentials"): ("priv/acme/*",),
    Message("Custom and ACME certificates"): ("nodes/*/pveproxy-ssl.key", "priv/removed/*/node/pveproxy-ssl.key"),
    Message("QDevice key"): ("priv/witness.json",),
}
_INLINE, _OTHER = Message("Passwords, keys and secret URLs in configuration files"), Message("Other private files")


def describe(contents: Mapping[str, bytes | None]) -> tuple[str, ...]:
    """One line for each kind of secret, with the files that hold it."""
    found: dict[str, list[str]] = {kind: [] for kind in (*_KINDS, _INLINE, _OTHER)}
    for path, data in contents.items():
        if data and data.strip() and (kind := _kind(path.removeprefix("priv/rescued/"), data)):
            found[kind].append(path)
    return tuple(
        Message("{kind}: {files}", kind=kind, files=listed(files, PATHS_SHOWN))
        for kind, files in found.items()
        if files
    )


def _kind(path: str, data: bytes) -> str:
    for kind, patterns in _KINDS.items():
        if any(compiled(each).fullmatch(path) for each in patterns):
            return kind
    declared = declaration_of(path)
    if declared.readers is Readers.ROOT and declared not in FILES:
        return _OTHER
    return _INLINE if declared.secrets and declared.secrets.masked(data) != data else ""
