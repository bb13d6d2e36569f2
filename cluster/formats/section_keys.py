"""The kinds of value in section files, by key. The kind decides whether a `#` in a value begins a comment.

Every key that is not listed is free text and is kept as written: comments, templates, passwords, LDAP names and
filters, the paths of backup jobs, and the keys of other programs.
"""

from __future__ import annotations

import re


def _keys(text: str) -> frozenset[str]:
    return frozenset(text.split())


BOOLEANS = _keys("""
    all auto-rebalance autocreate case-sensitive cluster-store create-base-path create-subdirs default disable enabled
    failback fuse groups-autocreate groups-overwrite krbd local mkdir nocow nofailback nowritecache protected
    query-userinfo quiet remove repeat-missed restricted saferemove secure shared skip-cert-verification
    snapshot-as-volume-chain sparse stdexcludes stop strict tagged_only verify
    bridge-disable-mac-learning isolate-ports snat vlanaware
""")
# Fixed words, in any letter case.
_KEYWORDS = _keys("""
    about affinity compress content format mailnotification mode notification-mode pbs-change-detection-mode
    preallocation prune-backups remove_job state dhcp severity min-severity
""")
# Numbers, names, and lists of them: none can contain a `#`.
_NAMES = _keys("""
    after agent bwlimit domain exclude fleecing group group_classes group_name_attr ionice ip ipaddr ipport lanplus
    lockwait max-protected-backups max_relocate max_restart maxfiles node nodes options performance pigz pool port
    prompt rate resources schedule server server1 server2 source sslversion stall-timeout stopwait storage
    sync-defaults-options sync_attributes tag target tfa threshold until user_attr user_classes vmid window zstd
    bridge dhcp-dns-server dhcp-range fabric gateway ipam mtu peers target-address target-port vnet vxlan-port zone
    duration keep-last keep-hourly keep-daily keep-weekly keep-monthly keep-yearly
""")
# These can contain a `#`, but not after a blank.
_ADDRESSES = _keys("from issuer-url mailto restic-repository scopes to url")
# These can contain both, as in `/mnt/disk #2`, so a `#` before a digit begins no comment.
_PATHS = _keys("capath cert certkey content-dirs export is_mountpoint path")
# These can occur several times in a section. Their values are joined by newlines.
REPEATED = _keys("dhcp-range")
_FREE_TEXT = {("fence", "port")}  # some fence agents take the name of a VM here


def is_typed(key: str) -> bool:
    return any(key in keys for keys in (BOOLEANS, _KEYWORDS, _NAMES, _ADDRESSES, _PATHS))


def value_of(kind: str, key: str, text: str) -> str:
    """The value that `text` means for a key in a section of this type."""
    if not is_typed(key) or (kind, key) in _FREE_TEXT:
        return text
    comment = r"\t#|\s#(?![0-9])" if key in _PATHS else r"\s#" if key in _ADDRESSES else "#"
    value = re.split(comment, text, maxsplit=1)[0].rstrip()
    return value.lower() if key in _KEYWORDS else value
