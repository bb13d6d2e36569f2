"""The devices that the host's fstab, crypttab and units name, as lower-case paths relative to /dev. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

_TAGS = {"UUID", "LABEL", "PARTUUID", "PARTLABEL", "ID"}
_OPTIONAL = {"noauto", "nofail", "_netdev", "x-systemd.automount"}


@dataclass(frozen=True, slots=True)
class Reference:
    """`required_at` is the mount point, if the boot fails without it."""

    device: str
    file: str
    required_at: str = ""


def parse(files: Mapping[str, str]) -> list[Reference]:
    """`files` has the text of each path."""
    return [
        Reference(device.lower(), path, place)
        for path, text in files.items()
        for source, place in _sources(path, text)
        if (device := _device(source))
    ]


def _sources(path: str, text: str) -> Iterator[tuple[str, str]]:
    lines = (line.split() for line in text.splitlines() if not line.lstrip().startswith("#"))
    if path.endswith("/fstab"):
        for source, place, _, options in ([*each, "", ""][:4] for each in lines if len(each) > 1):
            is_required = place.startswith("/") and _OPTIONAL.isdisjoint(options.split(","))
            yield source, (_unescaped(place).rstrip("/") or "/") if is_required else ""
    elif path.endswith("/crypttab"):
        yield from ((each[1], "") for each in lines if len(each) > 1)
    else:
        yield from ((each.strip(), "") for each in re.findall(r"(?m)^\s*What\s*=(.*)", text))


def _device(source: str) -> str:
    source = _unescaped(source)
    tag, _, value = source.partition("=")
    if tag in _TAGS:
        encoded = re.sub(r"[^\w#+.:=@\x80-\U0010ffff-]", lambda each: f"\\x{ord(each[0]):02x}", value.strip("\"'"))
        return f"disk/by-{tag}/{encoded}"
    return source.removeprefix("/dev/") if source.startswith("/dev/") else ""


def _unescaped(field: str) -> str:
    return re.sub(r"\\([0-7]{3})", lambda match: chr(int(match[1], 8)), field)
