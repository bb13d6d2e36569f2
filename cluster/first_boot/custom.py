"""Host settings that Quire does not manage: entries of /etc/hosts, and excerpts of files to restore manually. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Annotated

import msgspec

from cluster.corosync.names import is_literal
from cluster.errors import InvalidInput

_HOST_NAME = re.compile(r"[\w.-]{1,254}", re.ASCII)


class FormerFile(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The first boot saves it for the administrator, and never installs it."""

    path: Annotated[str, msgspec.Meta(pattern=r"\A(/(?!\.\.?(/|\Z))[\w.@+-]{1,200})+\Z", max_length=1000)]
    text: str


class CustomSettings(msgspec.Struct, frozen=True, omit_defaults=True):
    hosts: tuple[str, ...] = ()
    files: tuple[FormerFile, ...] = ()


def path_of(node: str) -> str:
    """Private, because a script may contain a secret that was not recognized."""
    return f"nodes/{node}/priv/host-files.json"


def decode(data: bytes | None) -> CustomSettings:
    try:
        return msgspec.json.decode(data or b"", type=CustomSettings)
    except msgspec.DecodeError:
        return CustomSettings()


def hosts_entry(text: str) -> str:
    """Raises InvalidInput."""
    words = text.split()
    if len(words) < 2 or not is_literal(words[0]) or not all(map(_HOST_NAME.fullmatch, words[1:])):
        raise InvalidInput('Each entry must be an IP address followed by host names, like "192.0.2.40 nas".')
    return " ".join(words)


def hosts_entries(text: str, node: str) -> Iterator[str]:
    """Without the names that the installer defines, because the node's address may change."""
    standard = re.compile(rf"localhost(\.localdomain)?|ip6-.*|{re.escape(node)}", re.IGNORECASE)
    for address, *names in _rows(text):
        kept = [each for each in names if _HOST_NAME.fullmatch(each) and not standard.fullmatch(each)]
        if node in names:
            kept = [each for each in kept if not each.startswith(f"{node}.")]
        if kept and is_literal(address):
            yield " ".join([address, *kept])


def with_hosts(text: str, entries: Sequence[str]) -> str:
    """A name that the file already defines keeps its address."""
    lines, defined = text.splitlines(), {name.lower() for row in _rows(text) for name in row[1:]}
    for address, *names in map(str.split, entries):
        if new := [each for each in names if each.lower() not in defined]:
            lines.append(" ".join([address, *new]))
    return "".join(f"{line}\n" for line in lines)


def _rows(text: str) -> list[list[str]]:
    return [words for line in text.splitlines() if (words := line.partition("#")[0].split())]
