"""Checks the syntax of section files, key-value files and JSON, selected by path. Pure.

corosync.conf and user.cfg have their own validators, in `cluster/corosync/conf` and `cluster/access/user_cfg.py`.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import islice

from cluster.formats.key_values import lines_of, read_pair
from cluster.formats.section_keys import BOOLEANS
from cluster.formats.sections import is_boolean, read_property
from cluster.message import Message

SECTIONS = {
    "storage.cfg", "jobs.cfg", "replication.cfg", "domains.cfg", "status.cfg", "notifications.cfg",
    "priv/notifications.cfg", "ha/resources.cfg", "ha/rules.cfg", "ha/groups.cfg", "ha/fence.cfg",
    "alerts.cfg", "priv/alerts.cfg",
    "virtual-guest/cpu-models.conf",
}  # fmt: skip
MAPPINGS = {"mapping/pci.cfg", "mapping/usb.cfg", "mapping/directory.cfg"}  # sections with a bare name
KEY_VALUES = {"datacenter.cfg"}
JSONS = {"priv/tfa.cfg", "ha/manager_status"}
FINDINGS_MAX = 100

_HEADER = re.compile(r"[A-Za-z][\w-]*:\s*(\S+)(?:\s+(?:#.*)?)?")
_SECTION_LINE = re.compile(r"[ \t]+[A-Za-z][\w.-]*(?:[ \t]+\S.*)?")


@dataclass(frozen=True, slots=True)
class Finding:
    """`line` counts from 1; 0 is the file as a whole."""

    line: int
    sentence: str


def kind_of(path: str) -> str:
    """The name of a path's grammar; empty when there is none."""
    if path in SECTIONS | MAPPINGS or (path.startswith("sdn/") and path.endswith(".cfg")):
        return "sections"
    if path in KEY_VALUES or re.fullmatch(r"nodes/[^/]+/config", path):
        return "keys and values"
    if path in JSONS or re.fullmatch(r"nodes/[^/]+/lrm_status", path):
        return "JSON"
    return ""


def check(path: str, data: bytes) -> tuple[Finding, ...]:
    """The syntax errors; none if the path has no grammar."""
    kind = kind_of(path)
    if not kind:
        return ()
    if kind == "keys and values":
        return tuple(islice(_key_values(data), FINDINGS_MAX))
    try:
        text = data.decode()
    except UnicodeDecodeError as error:
        return (Finding(data[: error.start].count(b"\n") + 1, Message("This line is not valid UTF-8.")),)
    if path in MAPPINGS:
        text = re.sub(r"(?m)^(?=[A-Za-z][\w-]*[ \t\r]*(#.*)?$)", "mapping: ", text)
    checks = {"sections": _sections, "JSON": _json}
    return tuple(islice(checks[kind](text), FINDINGS_MAX))


def _sections(text: str) -> Iterator[Finding]:
    seen: dict[str, int] = {}
    inside = False
    for number, line in enumerate(text.split("\n"), 1):
        if not line.strip():
            inside = False
        elif line.startswith("#"):
            continue
        elif line[0] in " \t":
            if not inside:
                yield Finding(number, Message("This line is indented, but no section begins above it."))
            elif not _SECTION_LINE.fullmatch(line):
                yield Finding(number, Message("Expected a key, a space and a value."))
            elif (pair := read_property("", line))[0] in BOOLEANS and not is_boolean(pair[1]):
                yield Finding(number, Message("The value of {key} is invalid. Use 0 or 1.", key=pair[0]))
        elif header := _HEADER.fullmatch(line):
            inside, name = True, header[1]
            if name in seen:
                yield Finding(number, Message("{name} is already defined in line {line}.", name=name, line=seen[name]))
            seen.setdefault(name, number)
        else:
            yield Finding(number, Message("Expected a section header, like “dir: local”."))
            inside = True


def _key_values(data: bytes) -> Iterator[Finding]:
    seen: dict[str, int] = {}
    for number, line in enumerate(lines_of(data), 1):
        if not line or line.startswith("#"):
            continue
        pair = read_pair(line)
        if pair is None:
            yield Finding(number, Message("Expected a key and a value, like “keyboard: de”."))
        elif pair[0] in seen:
            yield Finding(
                number, Message("{name} is already defined in line {line}.", name=pair[0], line=seen[pair[0]])
            )
        else:
            seen[pair[0]] = number


def _json(text: str) -> Iterator[Finding]:
    try:
        json.loads(text or "{}")
    except (ValueError, RecursionError) as error:
        yield Finding(getattr(error, "lineno", 0), Message("This is not JSON."))
