"""A guest's config file, `qemu-server/<id>.conf` or `lxc/<id>.conf`: its sections, read and written.

The first part holds the current settings, `[PENDING]` the changes for the next start, and each other section a
snapshot. Unknown keys and invalid text values are kept as settings, and `schema.warnings` reports them. A line that
cannot be a setting is reported in `notes` and written back unchanged.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from functools import lru_cache
from urllib.parse import quote, unquote_to_bytes

from cluster.formats.bounds import ERRORS_MAX
from cluster.formats.text import read_text
from cluster.guests import schema
from cluster.guests.keys import Kind

Values = dict[str, str]

_PAIR = re.compile(r"([A-Za-z][A-Za-z0-9_-]*)\s*:(.*)")
_RAW = re.compile(r"(lxc\.[a-z0-9_.-]+)\s*[:=]\s*(.*)")
_SECTION = re.compile(r"\[([^\]]+)\]\s*(#.*)?")
_SPECIAL = {"adopted", "cloudinit", "fleecing", "unfinished"}
_SNAPSHOT = re.compile(r"[a-z][a-z0-9_-]+", re.IGNORECASE)
_VARIABLE = "lxc.environment.runtime"  # a line for each part of `env`, which has NUL between them
_PENDING = {Kind.MACHINE: "PENDING", Kind.CONTAINER: "pve:pending"}
_LARGE_BYTES = 16 << 10
_UNESCAPED = "\n" + "".join(char for char in map(chr, range(32, 127)) if char not in "%:")
CODE_PAGE = "cp1252"
_REPLACEMENT = "\N{REPLACEMENT CHARACTER}"


@dataclass(slots=True)
class Leftovers:
    """What a section holds besides its settings."""

    lines: list[tuple[str, bytes]] = field(default_factory=list)  # unreadable ones, each with its key if it has one
    comments: dict[str, str] = field(default_factory=dict)  # trailing ones, by key
    values: Values = field(default_factory=dict)  # as read: a change of a key replaces its comment and unreadable line


@dataclass(slots=True)
class GuestConfig:
    """`description` is the text of the comment lines; `raw` are a container's `lxc.*` lines, in their order."""

    kind: Kind = Kind.MACHINE
    main: Values = field(default_factory=dict)
    pending: Values = field(default_factory=dict)
    special: dict[str, Values] = field(default_factory=dict)
    snapshots: dict[str, Values] = field(default_factory=dict)
    raw: dict[str, list[tuple[str, str]]] = field(default_factory=dict)
    notes: list[str] = field(default_factory=list)
    leftovers: dict[str, Leftovers] = field(default_factory=dict)  # by section header
    unknown_sections: list[bytes] = field(default_factory=list)  # their lines

    def copy(self) -> GuestConfig:
        """A deep copy; `deepcopy` would visit every string."""
        return GuestConfig(
            self.kind,
            dict(self.main),
            dict(self.pending),
            {name: dict(values) for name, values in self.special.items()},
            {name: dict(values) for name, values in self.snapshots.items()},
            {name: list(lines) for name, lines in self.raw.items()},
            list(self.notes),
            {
                name: Leftovers(list(each.lines), dict(each.comments), dict(each.values))
                for name, each in self.leftovers.items()
            },
            list(self.unknown_sections),
        )


def is_snapshot_name(name: str) -> bool:
    return bool(_SNAPSHOT.fullmatch(name)) and len(name) <= 40 and name.lower() not in ("current", "pending")


def parse(data: bytes, kind: Kind = Kind.MACHINE) -> GuestConfig:
    """Never fails. If a section or a key is repeated, the last one counts."""
    return _parse_large(data, kind).copy() if len(data) > _LARGE_BYTES else _parse(data, kind)


@lru_cache(maxsize=16)  # one request reads a config several times
def _parse_large(data: bytes, kind: Kind) -> GuestConfig:
    return _parse(data, kind)


def _parse(data: bytes, kind: Kind) -> GuestConfig:
    config = GuestConfig(kind)
    section: _Section | None = _Section(config, "", config.main)
    stored = data.splitlines()
    for number, text in enumerate(read_text(data, CODE_PAGE).lines, 1):
        line = text.strip()
        if not line:
            continue
        if line[0] == "#" and section is not None and line.isascii():  # notes can have many thousands of lines
            section.description.append(_unescaped(line[1:]) if "%" in line else line[1:])
        elif line.startswith("["):
            if section is not None:
                section.close()
            section = _open(config, line, number)
        elif section is not None:
            is_damaged = _REPLACEMENT in line and _REPLACEMENT.encode() not in _bytes_of(text, stored, number)
            key, fault = ("", "it is not UTF-8 or Windows-1252 text") if is_damaged else section.take(line)
            if fault:
                config.notes.append(f"Line {number} is kept but has no effect: {fault}.")
                section.leftovers.lines.append((key, _bytes_of(text, stored, number)))
        if section is None:
            config.unknown_sections.append(_bytes_of(text, stored, number))
    if section is not None:
        section.close()
    if len(config.notes) > schema.WARNINGS_MAX:
        config.notes[schema.WARNINGS_MAX :] = ["Further warnings are not shown."]
    return config


def _bytes_of(text: str, stored: list[bytes], number: int) -> bytes:
    """A line as the file holds it. Only a line of a UTF-16 file is converted."""
    line = stored[number - 1] if number <= len(stored) else b""
    return line if b"\0" not in line and read_text(line, CODE_PAGE).text == text else text.encode()


@dataclass(slots=True)
class _Section:
    """A section while it is read. `header` is the text between its brackets."""

    config: GuestConfig
    header: str
    values: Values
    description: list[str] = field(default_factory=list)
    variables: list[str] = field(default_factory=list)
    leftovers: Leftovers = field(default_factory=Leftovers)

    def take(self, line: str) -> tuple[str, str]:
        """Returns the line's key, and the reason if the line is unreadable."""
        if line.startswith("#"):
            self.description.append(_unescaped(line[1:]))
        elif self.config.kind is Kind.CONTAINER and (raw := _RAW.fullmatch(line)):
            if raw[1] == _VARIABLE:
                self.variables.append(raw[2])
            else:
                self.config.raw.setdefault(self.header, []).append((raw[1], raw[2]))
        elif pair := _PAIR.fullmatch(line):
            return pair[1].lower(), self._take_pair(pair[1], pair[2].strip())
        else:
            return "", "it is not `key: value`"
        return "", ""

    def _take_pair(self, written: str, text: str) -> str:
        key = written.lower()
        if key == "delete" and self.values is self.config.pending:
            self.values[key] = text.partition("#")[0].rstrip()
            return ""
        setting = schema.find(self.config.kind, key)
        if setting is None:
            if key != written:
                with_hint = len(self.config.notes) < ERRORS_MAX
                return f"{key} {schema.unknown_key(self.config.kind, key, with_hint=with_hint)}"
            self.values[key] = text
            return ""
        value, comment = _value_of(self.config.kind, key, text)
        if value is None:
            return f"{key} must be {setting.format.expected}"
        self.values[key] = value
        if key == "env":
            self.variables.clear()
        self.leftovers.comments.pop(key, None)
        if comment:
            self.leftovers.comments[key] = comment
        return ""

    def close(self) -> None:
        if self.variables:
            self.values["env"] = "\0".join(filter(None, (self.values.get("env"), *self.variables)))
        if self.description:
            self.values["description"] = "\n".join(self.description).rstrip()
        if self.leftovers.lines or self.leftovers.comments:
            self.leftovers.values = dict(self.values)
            self.config.leftovers[self.header] = self.leftovers


@lru_cache(maxsize=4096)  # a config is parsed for almost every request, and most lines recur
def _value_of(kind: Kind, key: str, text: str) -> tuple[str | None, str]:
    """The value and the trailing comment. The value is None if code that expects a number could not use it."""
    setting = schema.find(kind, key)
    assert setting is not None
    text, comment = setting.split_comment(text)
    if isinstance(setting.format, schema.Options) and setting.format.has_misplaced(text):
        return text, comment
    value, problems = setting.read(text)
    return None if problems and not setting.format.has_type(text) else value, comment


def _open(config: GuestConfig, line: str, number: int) -> _Section | None:
    """None for an unknown section."""
    name = head[1].strip() if (head := _SECTION.fullmatch(line)) else ""
    special = name.lower().removeprefix("special:") if name.lower().startswith("special:") else ""
    values: Values = {}
    if name.lower() == _PENDING[config.kind].lower():
        header, is_repeated = _PENDING[config.kind], bool(config.pending)
        config.pending = values
    elif special in _SPECIAL:
        header, is_repeated = f"special:{special}", special in config.special
        config.special[special] = values
    elif _SNAPSHOT.fullmatch(name):
        header, is_repeated = name, name in config.snapshots
        config.snapshots[name] = values
    else:
        config.notes.append(f"Line {number} starts an unknown section, which is kept but has no effect.")
        return None
    if is_repeated:
        config.notes.append(f"Line {number} repeats the section [{header}]; the last one counts.")
        config.raw.pop(header, None)
        config.leftovers.pop(header, None)
    return _Section(config, header, values)


def _unescaped(text: str) -> str:
    data = unquote_to_bytes(text)
    try:
        return data.decode()
    except UnicodeDecodeError:
        return read_text(data, CODE_PAGE).text


# --- writing ----------------------------------------------------------------------------------------------------------


def render(config: GuestConfig) -> bytes:
    """In Proxmox VE's form: keys by name, then what is pending, special sections, snapshots by name."""
    sections = {
        _PENDING[config.kind]: config.pending,
        **{f"special:{name}": config.special[name] for name in sorted(config.special)},
        **{name: config.snapshots[name] for name in sorted(config.snapshots)},
    }
    blocks = [_block(config, "", config.main)]
    for header, values in sections.items():
        if (block := _block(config, header, values)) or header != _PENDING[config.kind]:
            blocks.append(f"[{header}]\n".encode() + block)
    if config.unknown_sections:
        blocks.append(b"".join(line + b"\n" for line in config.unknown_sections))
    return b"\n".join(blocks)


def _block(config: GuestConfig, header: str, values: Values) -> bytes:
    leftovers = config.leftovers.get(header) or Leftovers()

    def is_unchanged(key: str) -> bool:
        return values.get(key) == leftovers.values.get(key)

    lines = [_as_comment(values["description"])] if values.get("description") else []
    apart = ("description", "env") if config.kind is Kind.CONTAINER else ("description",)
    for key in sorted(values.keys() - apart):
        comment = f" {leftovers.comments[key]}" if key in leftovers.comments and is_unchanged(key) else ""
        lines.append(f"{key}: {values[key]}{comment}")
    if "env" in apart:
        lines += [f"{_VARIABLE}: {each}" for each in values.get("env", "").split("\0") if each]
    lines += [f"{key}: {value}" for key, value in config.raw.get(header, ())]
    unreadable = b"".join(line + b"\n" for key, line in leftovers.lines if is_unchanged(key))
    return "".join(f"{line}\n" for line in lines).encode("utf-8", "replace") + unreadable


def _as_comment(text: str) -> str:
    return "#" + quote(text, _UNESCAPED, errors="replace").replace("\n", "\n#")
