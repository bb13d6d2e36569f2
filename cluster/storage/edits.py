"""Validates and applies changes to `storage.cfg`. Each function returns the new file, with only one section changed."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass

from cluster.errors import Conflict, InvalidInput, NotFound
from cluster.formats import sections
from cluster.formats.sections import Section
from cluster.message import Message
from cluster.storage.definition import CONTENT, KINDS, LOCAL, LOCAL_PATH, MOUNTS, REPOSITORY

NAME = re.compile(r"[A-Za-z][A-Za-z0-9_.-]*[A-Za-z0-9]")
NAME_LENGTH_MAX = 100
VALUE_LENGTH_MAX = 4096
REQUIRED = {"dir": ("path",), "nfs": ("export", "path", "server")}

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
_COMMON = {
    "content": Setting("a comma-separated list of content types, or none", _are_content),
    "nodes": Setting("a comma-separated list of node names", _fits(rf"{_NODE}(?:,{_NODE})*")),
    "disable": _FLAG,
    "format": Setting("an image format", _fits("raw|qcow2|vmdk|subvol")),
    "preallocation": Setting("off, metadata, falloc or full", _fits("off|metadata|falloc|full")),
    "prune-backups": Setting("like keep-last=3,keep-daily=7", _fits(f"{_KEEP}(?:,{_KEEP})*")),
    "max-protected-backups": Setting("a whole number, or -1", _fits("-1|[0-9]{1,9}")),
    "maxfiles": Setting("a whole number", _fits("[0-9]{1,9}")),
    "bwlimit": Setting(
        "limits in KiB/s, like migration=1000",
        _fits(rf"{_RATE}|(?:(?:clone|default|migration|move|restore)={_RATE},?)+"),
    ),
    "content-dirs": Setting("a list of subdirectories, like iso=isos", _are_folders),
    "create-base-path": _FLAG,
    "create-subdirs": _FLAG,
    "mkdir": _FLAG,
    "snapshot-as-volume-chain": Setting("0 or 1", _TRUTH, fixed=True),
}
SETTINGS: dict[str, dict[str, Setting]] = {
    "dir": {
        **_COMMON,
        "path": _PATH_SETTING,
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
        **_COMMON,
        "path": _PATH_SETTING,
        "server": Setting(Message("an IP address or a host name"), _is_server, fixed=True),
        "export": Setting(Message("the absolute path that the server exports"), _fits(_EXPORT), fixed=True),
        "options": Setting(Message("mount options without spaces"), _fits(r"[^\s#]+")),
    },
}


def added(data: bytes, kind: str, name: str, given: Mapping[str, str]) -> bytes:
    """Raises InvalidInput, Conflict."""
    if not NAME.fullmatch(name) or len(name) > NAME_LENGTH_MAX:
        raise InvalidInput(
            Message("The storage name is invalid."),
            fields={"storage": Message("must start with a letter and contain only letters, digits and . _ -")},
        )
    if name == LOCAL or any(each.name == name for each in sections.parse(data).sections):
        raise Conflict(f"storage ID '{name}' already defined")
    if kind not in KINDS:
        known = ", ".join(KINDS)
        raise InvalidInput(f"The supported storage types are {known}.", fields={"type": f"must be one of {known}"})
    settings = dict(given)
    if kind == "nfs":
        settings.setdefault("path", f"{MOUNTS}/{name}")
    _check(kind, settings, REQUIRED[kind])
    return sections.replaced(data, kind, name, Section(kind, name, settings), REQUIRED)


def changed(data: bytes, name: str, given: Mapping[str, str], delete: Iterable[str]) -> bytes:
    """Raises NotFound, InvalidInput, Conflict for a type that is not used here."""
    delete = tuple(delete)
    section = _found(data, name)
    if section.kind not in KINDS:
        raise Conflict(
            Message("Storage {name} cannot be edited: type {kind} is not supported.", name=name, kind=section.kind)
        )
    known = SETTINGS[section.kind]
    wrong = {key: "is not a setting of this storage type" for key in delete if key not in known}
    wrong |= {key: "cannot be changed" for key in (*given, *delete) if key in known and known[key].fixed
              and given.get(key) != section.properties.get(key)}  # fmt: skip
    wrong |= {key: "cannot be both set and deleted" for key in given if key in delete}
    if name == LOCAL and "nodes" in given:
        wrong["nodes"] = Message("cannot be set, because local exists on every node")
    _check(section.kind, given, (), wrong)
    kept = {key: value for key, value in section.properties.items() if key not in delete} | dict(given)
    return sections.replaced(data, section.kind, name, Section(section.kind, name, kept), REQUIRED)


def removed(data: bytes, name: str) -> bytes:
    """Raises NotFound, Conflict for `local`."""
    if name == LOCAL:
        raise Conflict(Message("The storage local cannot be removed. Disable it instead."))
    section = _found(data, name)
    return sections.replaced(data, section.kind, name, None)


def _found(data: bytes, name: str) -> Section:
    found = next((each for each in sections.parse(data).sections if each.name == name), None)
    if found is None and name == LOCAL:
        return Section("dir", LOCAL, {"path": LOCAL_PATH, "content": ",".join(CONTENT)})
    if found is None:
        raise NotFound(f"storage '{name[:NAME_LENGTH_MAX]}' does not exist")
    return found


def _check(
    kind: str, given: Mapping[str, str], required: Iterable[str], wrong: Mapping[str, str] | None = None
) -> None:
    problems: dict[str, str] = {key: Message("is required") for key in required if not given.get(key)}
    for key, value in given.items():
        setting = SETTINGS[kind].get(key)
        if setting is None:
            problems[key] = "is not a setting of this storage type"
        elif key not in problems and (len(value) > VALUE_LENGTH_MAX or not setting.check(value)):
            problems[key] = Message("must be {hint}", hint=setting.hint)
    if given.get("format", "raw") not in KINDS[kind].formats:
        problems["format"] = f"must be one of {', '.join(KINDS[kind].formats)}"
    problems |= wrong or {}
    if problems:
        raise InvalidInput(Message("The storage settings are invalid."), fields=problems)
