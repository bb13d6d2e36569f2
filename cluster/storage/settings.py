"""The settings of each storage type, and their syntax. Pure."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable
from dataclasses import dataclass, replace

from cluster.formats.ceph_monitors import monitors
from cluster.formats.paths import normal_path
from cluster.formats.sections import is_boolean, is_true
from cluster.message import Message
from cluster.storage.definition import REPOSITORY, block_bytes, content_dirs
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
_PARENT = r"(?<![^/=])\.\.(?![^/,])"
_INNER_SPACES = re.compile(r"(?<=\S)[ \xa0\u2000-\u200a\u202f\u3000]++(?=\S)")  # `isprintable` accepts only ASCII's
_KEEP = r"keep-(?:all=[01]|(?:last|hourly|daily|weekly|monthly|yearly)=[0-9]{1,9})"
_RATE = r"[0-9]{1,12}(?:\.[0-9]{1,18})?"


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
    pairs = content_dirs(text)
    folders = {normal_path(f"/{folder}") for _, folder in pairs}
    return (
        all(kind in CONTENT and folder for kind, folder in pairs)
        and all(folder == "/" or _is_path(folder) for folder in folders)
        and 0 < len(pairs) == len(folders) == len(dict(pairs))
    )


def _normal_folders(text: str) -> str:
    return ",".join(map("=".join, content_dirs(text)))


def _normal_list(text: str) -> str:
    return ",".join(dict.fromkeys(filter(None, map(str.strip, text.split(",")))))


def _normal_retention(text: str) -> str:
    return re.sub(
        r"(?<=keep-all=)\w+",
        lambda word: f"{is_true(word[0]):d}" if is_boolean(word[0]) else word[0],
        _normal_list(text),
    )


def _is_retention(text: str) -> bool:
    is_contradictory = "keep-all=1" in text and re.search("(?<!all)=0*[1-9]", text)
    return _fits(f"{_KEEP}(?:,{_KEEP})*")(text) and not is_contradictory


def _are_content(text: str) -> bool:
    found = text.split(",")
    return text == "none" or set(found) <= set(CONTENT)


@dataclass(frozen=True, slots=True)
class Setting:
    """`hint` completes "must be …". A `fixed` one is given when the storage is added and never again.

    `forbidden` is a pattern for the characters that a refusal names. `normal` returns the form to check and store."""

    hint: str
    check: Callable[[str], bool]
    fixed: bool = False
    forbidden: str = ""
    normal: Callable[[str], str] = str

    def problem(self, text: str) -> str:
        """Completes the name of the setting. Empty if the value is valid."""
        text = _INNER_SPACES.sub(" ", text)
        if not text.isprintable():
            return Message("has a character that cannot be printed")
        if self.forbidden and (found := re.search(self.forbidden, text)):
            return forbidding(found[0])
        return "" if self.check(text) else Message("must be {hint}", hint=self.hint)


def forbidding(text: str) -> str:
    return Message("must not contain spaces") if text == " " else Message('must not contain "{text}"', text=text)


_TRUTH = _fits("[01]")
_FLAG = Setting("0 or 1", _TRUTH)
_PATH_SETTING = Setting(
    Message("an absolute path below / of letters, digits and . _ @ -"),
    _is_path,
    fixed=True,
    forbidden=f"[^/A-Za-z0-9_.@-]|{_PARENT}",
    normal=normal_path,
)
_ANY_PATH = Setting(Message("an absolute path"), _fits("/.*"), forbidden=_PARENT, normal=normal_path)
_REMOTE = _fits(r"sftp:(\w[\w.-]*@)?\w[\w.-]*:[\w./-]+|s3:(https?://)?\w[\w.:/-]+")
_SERVER = Setting(Message("an IP address or a host name"), _is_server, fixed=True)
_OPTIONS = Setting(Message("mount options without spaces or credentials"), _are_safe_options, forbidden="[ #]")
# mount.cifs passes the share, the subdirectory and the login to the kernel as options, without escaping commas.
_SUBDIR = Setting(_ANY_PATH.hint, _ANY_PATH.check, fixed=True, forbidden=f",|{_PARENT}")
_NAME_HINT = Message("a name of letters, digits and . _ -")
_POOL = Setting(_NAME_HINT, _fits(r"[A-Za-z0-9_][A-Za-z0-9_.-]{0,126}"), fixed=True, forbidden="[^A-Za-z0-9_.-]")
_LVM_NAME = Setting(_NAME_HINT, _fits(r"[A-Za-z0-9_+][A-Za-z0-9_.+-]{0,126}"), fixed=True)
_CEPH = {
    "monhost": Setting(Message("a list of IP addresses or host names, with optional ports"), _are_monitors),
    "username": replace(_POOL, fixed=False),
}
_COMMON = {
    "content": Setting("a comma-separated list of content types, or none", _are_content, normal=_normal_list),
    "nodes": Setting("a comma-separated list of node names", _fits(rf"{_NODE}(?:,{_NODE})*")),
    "disable": _FLAG,
    "bwlimit": Setting(
        "limits in KiB/s, like migration=1000",
        _fits(rf"{_RATE}|(?:(?:clone|default|migration|move|restore)={_RATE},?)+"),
        normal=_normal_list,
    ),
}
_FILES = {
    **_COMMON,
    "path": _PATH_SETTING,
    "format": Setting("an image format", _fits("raw|qcow2|vmdk|subvol")),
    "preallocation": Setting("off, metadata, falloc or full", _fits("off|metadata|falloc|full")),
    "prune-backups": Setting(
        "like keep-last=3,keep-daily=7, or only keep-all=1", _is_retention, normal=_normal_retention
    ),
    "max-protected-backups": Setting("a whole number, or -1", _fits("-1|[0-9]{1,9}")),
    "maxfiles": Setting("a whole number", _fits("[0-9]{1,9}")),
    "content-dirs": Setting(
        "a list of different subdirectories, like iso=isos",
        _are_folders,
        forbidden=f"[^/A-Za-z0-9_.@=,-]|{_PARENT}",
        normal=_normal_folders,
    ),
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
            normal=normal_path,
        ),
        "username": Setting(Message("an S3 access key ID"), _fits(r"[\w+=.@-]{1,128}")),
        "is_mountpoint": replace(
            _ANY_PATH, hint="yes, no or an absolute path", check=_fits("(?i)[01]|yes|no|on|off|true|false|/.+")
        ),
    },
    "nfs": {
        **_FILES,
        "server": _SERVER,
        "export": Setting(Message("the absolute path that the server exports"), _ANY_PATH.check, fixed=True),
        "options": Setting(Message("mount options without spaces"), bool, forbidden="[ #]"),
    },
    "cifs": {
        **_FILES,
        "server": _SERVER,
        "share": Setting(
            Message("a share name without the server"), _fits("[^/].*"), fixed=True, forbidden=rf"[\\,]|{_PARENT}"
        ),
        "subdir": _SUBDIR,
        "username": Setting(Message("a user name without a domain"), bool, forbidden=r"[/\\,%]"),
        "domain": Setting(Message("a domain or workgroup name"), _fits(".{1,256}"), forbidden=r"[/\\,%#]"),
        "smbversion": Setting("default, 2.0, 2.1, 3, 3.0 or 3.11", _fits(r"default|2\.[01]|3|3\.0|3\.11")),
        "options": _OPTIONS,
    },
    "cephfs": {**_FILES, **_CEPH, "subdir": _SUBDIR, "fs-name": _POOL, "fuse": _FLAG, "options": _OPTIONS},
    "rbd": {
        **_COMMON,
        **_CEPH,
        "pool": _POOL,
        "data-pool": replace(_POOL, fixed=False),
        "namespace": _POOL,
        "krbd": _FLAG,
    },
    "zfspool": {
        **_COMMON,
        "pool": Setting(
            Message("a pool or dataset, like tank/guests"),
            _fits(r"(?!.*/\.\.?(?:/|$))[A-Za-z][A-Za-z0-9_.:-]*(?:/[A-Za-z0-9_.:-]+)*"),
            fixed=True,
            forbidden="[^/A-Za-z0-9_.:-]",
        ),
        "blocksize": Setting(
            Message("a power of two from 512 to 16M, like 16k"), lambda text: not text or block_bytes(text) > 0
        ),
        "sparse": _FLAG,
        "mountpoint": _ANY_PATH,
    },
    "lvmthin": {**_COMMON, "vgname": _LVM_NAME, "thinpool": _LVM_NAME},
}
