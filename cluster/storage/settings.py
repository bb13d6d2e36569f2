"""The settings of each storage type, and their syntax. Pure."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable
from dataclasses import dataclass

from cluster.formats.ceph_monitors import monitors
from cluster.message import Message
from cluster.storage.definition import REPOSITORY
from cluster.storage.kinds import CONTENT

REQUIRED = {
    "dir": ("path",),
    "nfs": ("export", "path", "server"),
    "cifs": ("path", "server", "share"),
    "cephfs": ("path",),
    "rbd": (),
    "zfspool": ("pool",),
    "lvmthin": ("thinpool", "vgname"),
}

_NODE = r"[A-Za-z0-9](?:[A-Za-z0-9-]*[A-Za-z0-9])?"
_HOST = re.compile(rf"{_NODE}(?:\.{_NODE})*")
_PATH = re.compile(r"(?:/[A-Za-z0-9_.@-]+)+")
_EXPORT = r"/[^\s;()]*"
_KEEP = r"keep-(?:all=[01]|(?:last|hourly|daily|weekly|monthly|yearly)=[0-9]{1,9})"
_RATE = r"[0-9]{1,12}(?:\.[0-9]{1,3})?"


def _fits(pattern: str) -> Callable[[str], bool]:
    return lambda text: re.fullmatch(pattern, text) is not None


def _is_path(text: str) -> bool:
    return _PATH.fullmatch(text) is not None and not {".", ".."} & set(text.split("/"))


def _is_server(text: str) -> bool:
    try:
        return bool(ipaddress.ip_address(text))
    except ValueError:
        return len(text) <= 253 and _HOST.fullmatch(text) is not None and not text.rpartition(".")[2].isdecimal()


def _are_monitors(text: str) -> bool:
    try:
        return text.isprintable() and bool(monitors(text))
    except ValueError:
        return False


def _are_safe_options(text: str) -> bool:
    """Every user can read `storage.cfg`, and root mounts the share."""
    names = (each.partition("=")[0].lower() for each in text.split(","))
    return _fits(r"[^\s#]+")(text) and not any(each.startswith(("pass", "cred", "secret", "conf")) for each in names)


def _are_folders(text: str) -> bool:
    """`iso=isos,backup=old/dump`: other folders below the storage's own."""
    pairs = [each.partition("=") for each in text.split(",")]
    folders = [folder for _, _, folder in pairs]
    return (
        all(kind in CONTENT and _is_path(f"/{folder}") for kind, _, folder in pairs)
        and len(set(folders)) == len(folders) == len({kind for kind, _, _ in pairs})
    )  # fmt: skip


def _are_content(text: str) -> bool:
    found = text.split(",")
    return text == "none" or (set(found) <= set(CONTENT) and len(set(found)) == len(found))


@dataclass(frozen=True, slots=True)
class Setting:
    """`hint` completes "must be …". A `fixed` one is given when the storage is added and never again."""

    hint: str
    check: Callable[[str], bool]
    fixed: bool = False


_TRUTH = _fits("[01]")
_FLAG = Setting("0 or 1", _TRUTH)
_PATH_SETTING = Setting(Message("an absolute path of letters, digits and . _ @ -"), _is_path, fixed=True)
_REMOTE = _fits(r"sftp:(\w[\w.-]*@)?\w[\w.-]*:[\w./-]+|s3:(https?://)?\w[\w.:/-]+")
_SERVER = Setting(Message("an IP address or a host name"), _is_server, fixed=True)
_OPTIONS = Setting(Message("mount options without spaces or credentials"), _are_safe_options)
_SUBDIR = Setting(Message("an absolute path"), _fits(r"(?!.*/\.\.(?:/|$))/(?:[^\x00-\x1f,#]*[^\s,#])?"), fixed=True)
_NAME_HINT = Message("a name of letters, digits and . _ -")
_POOL = Setting(_NAME_HINT, _fits(r"[A-Za-z0-9_][A-Za-z0-9_.-]{0,126}"), fixed=True)
_LVM_NAME = Setting(_NAME_HINT, _fits(r"[A-Za-z0-9_+][A-Za-z0-9_.+-]{0,126}"), fixed=True)
_CEPH = {
    "monhost": Setting(Message("a list of IP addresses or host names, with optional ports"), _are_monitors),
    "username": Setting(_NAME_HINT, _POOL.check),
}
_COMMON = {
    "content": Setting("a comma-separated list of content types, or none", _are_content),
    "nodes": Setting("a comma-separated list of node names", _fits(rf"{_NODE}(?:,{_NODE})*")),
    "disable": _FLAG,
    "bwlimit": Setting(
        "limits in KiB/s, like migration=1000",
        _fits(rf"{_RATE}|(?:(?:clone|default|migration|move|restore)={_RATE},?)+"),
    ),
}
_FILES = {
    **_COMMON,
    "path": _PATH_SETTING,
    "format": Setting("an image format", _fits("raw|qcow2|vmdk|subvol")),
    "preallocation": Setting("off, metadata, falloc or full", _fits("off|metadata|falloc|full")),
    "prune-backups": Setting("like keep-last=3,keep-daily=7", _fits(f"{_KEEP}(?:,{_KEEP})*")),
    "max-protected-backups": Setting("a whole number, or -1", _fits("-1|[0-9]{1,9}")),
    "maxfiles": Setting("a whole number", _fits("[0-9]{1,9}")),
    "content-dirs": Setting("a list of subdirectories, like iso=isos", _are_folders),
    "create-base-path": _FLAG,
    "create-subdirs": _FLAG,
    "mkdir": _FLAG,
    "snapshot-as-volume-chain": Setting("0 or 1", _TRUTH, fixed=True),
}
SETTINGS: dict[str, dict[str, Setting]] = {
    "dir": {
        **_FILES,
        "shared": _FLAG,
        REPOSITORY: Setting(
            Message("an absolute path, sftp:user@host:/path or s3:host/bucket"),
            lambda text: _is_path(text) or _REMOTE(text),
            fixed=True,
        ),
        "username": Setting(Message("an S3 access key ID"), _fits(r"[\w+=.@-]{1,128}")),
        "is_mountpoint": Setting(
            "yes, no or an absolute path", lambda text: text in ("yes", "no", "0", "1") or _is_path(text)
        ),
    },
    "nfs": {
        **_FILES,
        "server": _SERVER,
        "export": Setting(Message("the absolute path that the server exports"), _fits(_EXPORT), fixed=True),
        "options": Setting(Message("mount options without spaces"), _fits(r"[^\s#]+")),
    },
    "cifs": {
        **_FILES,
        "server": _SERVER,
        "share": Setting(Message("a share name without slashes"), _fits(r"[^\s/\\,#](?: ?[^\s/\\,#])*"), fixed=True),
        "subdir": _SUBDIR,
        "username": Setting(Message("a user name without a domain"), _fits(r"[^\s/\\,%#](?: ?[^\s/\\,%#])*")),
        "domain": Setting(_NAME_HINT, _POOL.check),
        "smbversion": Setting("default, 2.0, 2.1, 3, 3.0 or 3.11", _fits(r"default|2\.[01]|3|3\.0|3\.11")),
        "options": _OPTIONS,
    },
    "cephfs": {**_FILES, **_CEPH, "subdir": _SUBDIR, "fs-name": _POOL, "fuse": _FLAG, "options": _OPTIONS},
    "rbd": {
        **_COMMON,
        **_CEPH,
        "pool": _POOL,
        "data-pool": Setting(_NAME_HINT, _POOL.check),
        "namespace": _POOL,
        "krbd": _FLAG,
    },
    "zfspool": {
        **_COMMON,
        "pool": Setting(
            Message("a pool or dataset, like tank/guests"),
            _fits(r"(?!.*/\.\.?(?:/|$))[A-Za-z][A-Za-z0-9_.:-]*(?:/[A-Za-z0-9_.:-]+)*"),
            fixed=True,
        ),
        "blocksize": Setting("4k, 8k, 16k, 32k, 64k or 128k", _fits("(?:4|8|16|32|64|128)[kK]")),
        "sparse": _FLAG,
        "mountpoint": _PATH_SETTING,
    },
    "lvmthin": {**_COMMON, "vgname": _LVM_NAME, "thinpool": _LVM_NAME},
}
