"""The settings that reach beyond their guest, and what each requires. Pure.

Only the difference between two configs counts, so a setting that an administrator made blocks no other change.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum, auto

from cluster.guests.changes import apply_pending
from cluster.guests.config import GuestConfig, Values
from cluster.guests.container import volume_of
from cluster.guests.drives import is_address, owner_of, volume_in
from cluster.guests.host_resources import host_resources
from cluster.guests.id_maps import id_map
from cluster.guests.keys import Kind, is_drive, is_mount, series_name
from cluster.guests.properties import is_true, parse_properties
from cluster.guests.snapshots import STATE_KEYS
from cluster.guests.volume_ids import is_new
from cluster.message import Message

ROOT_KEYS = frozenset({"args", "lock", "hookscript", "ivshmem", *STATE_KEYS})
HARMLESS_LINES = ("lxc.init.", "lxc.signal.")  # an OCI image can set these too


class Origin(Enum):
    """Where the settings of a new config come from, apart from those that the request names."""

    REQUEST = auto()
    BACKUP = auto()
    CLONE = auto()
    SNAPSHOT = auto()
    TRASH = auto()


@dataclass(frozen=True, slots=True)
class Root:
    """Only root@pam."""

    reason: str


@dataclass(frozen=True, slots=True)
class Privilege:
    """One of `names` on `path`."""

    path: str
    names: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Volume:
    """Access to an existing volume, which is attached or only `copied`."""

    volume: str
    copied: bool = False


@dataclass(frozen=True, slots=True)
class Download:
    """The permission to make the node connect to a URL."""


@dataclass(frozen=True, slots=True)
class Tag:
    """Sys.Modify on /, for a tag that the datacenter options restrict."""

    name: str


Requirement = Root | Privilege | Volume | Download | Tag


@dataclass(frozen=True, slots=True)
class Restriction:
    """`part` is the restricted part of the value. Removing a `pinned` one has the same requirement as adding it.
    Configs of the origins in `inherited_by` keep it without a check."""

    key: str
    part: str
    requirement: Requirement
    pinned: bool = False
    inherited_by: tuple[Origin, ...] = ()


_HOST_ADMIN = Privilege("/", ("Sys.Modify",))
_CLONES, _COPIES = (Origin.CLONE,), (Origin.CLONE, Origin.SNAPSHOT)


def effective(config: GuestConfig | None) -> Values:
    """The settings with the pending changes applied."""
    if config is None:
        return {}
    applied = GuestConfig(config.kind, dict(config.main), dict(config.pending))
    if applied.pending:
        apply_pending(applied)
    return applied.main


def between(old: GuestConfig | None, new: GuestConfig, origin: Origin) -> list[Restriction]:
    """The restrictions that apply when `new` replaces `old`. Raises InvalidInput for a malformed `lxc.idmap`."""
    before, after = dict.fromkeys(_of_config(old) if old else ()), dict.fromkeys(_of_config(new))
    added = [each for each in after if each not in before and origin not in each.inherited_by]
    return [*added, *(each for each in before if each.pinned and each not in after)]


def of_source(source: str) -> Requirement:
    """For the volume, path or URL that a new disk is copied from."""
    if source.startswith("/"):
        return _host_path()
    return Download() if is_address(source) else Volume(source, copied=True)


def _of_config(config: GuestConfig) -> Iterator[Restriction]:
    values = effective(config)
    if config.kind is Kind.CONTAINER:
        yield from _of_container(config, values)
    for each in host_resources(values):
        if each.host or not each.mapping or "romfile" in each.options:
            reason = Message("Only root@pam may set {key} without a mapping, or with a ROM file.", key=each.key)
            yield Restriction(each.key, values[each.key], Root(reason), pinned=True)
        else:
            yield Restriction(each.key, values[each.key], Privilege(f"/mapping/{each.mapping_path}", ("Mapping.Use",)))
    for key, value in values.items():
        if key in ROOT_KEYS:
            yield Restriction(key, value, _root_key(key), pinned=True, inherited_by=_CLONES)
        else:
            yield from _of_host(key, value)
            yield from _of_storage(key, value)


def _of_container(config: GuestConfig, values: Values) -> Iterator[Restriction]:
    is_privileged = not id_map(config)
    if is_privileged:
        yield Restriction("unprivileged", "0", _HOST_ADMIN)
    for name, text in parse_properties(values.get("features", "")).items():
        if text != "0" and (is_privileged or name not in ("nesting", "keyctl")):
            root = Root(Message("Only root@pam may change these container features."))
            yield Restriction("features", f"{name}={text}", root, pinned=True, inherited_by=_CLONES)
    for key, value in config.raw.get("", ()):
        if not key.startswith(HARMLESS_LINES):
            yield Restriction(key, value, _root_key(key), inherited_by=_CLONES if key == "lxc.idmap" else ())


def _of_host(key: str, value: str) -> Iterator[Restriction]:
    name = series_name(key) or key
    if name in ("dev", "parallel") or (name == "serial" and value != "socket"):
        yield Restriction(key, value, _host_path(), pinned=True)
    elif name in ("affinity", "hugepages") or (name == "keephugepages" and is_true(value)):
        yield Restriction(key, value, _HOST_ADMIN, pinned=True, inherited_by=_CLONES)
    elif name == "rng" and parse_properties(value, "source").get("source", "").lower() == "/dev/hwrng":
        yield Restriction(key, value, Privilege("/mapping/hwrng", ("Mapping.Use",)))
    elif name == "startup":  # the node's other guests wait for these delays
        for option, seconds in parse_properties(value, "order").items():
            if option != "order" and seconds != "0":
                yield Restriction(key, f"{option}={seconds}", _HOST_ADMIN, inherited_by=_COPIES)


def _of_storage(key: str, value: str) -> Iterator[Restriction]:
    if key == "vmstatestorage":
        space = Privilege(f"/storage/{value}", ("Datastore.AllocateSpace",))
        yield Restriction(key, value, space, inherited_by=_COPIES)
    for snippet in parse_properties(value).values() if key == "cicustom" else ():
        read = Privilege(f"/storage/{snippet.partition(':')[0]}", ("Datastore.Audit", "Datastore.AllocateSpace"))
        yield Restriction(key, snippet, read, inherited_by=_CLONES)
    if is_drive(key) and (source := parse_properties(value, "file").get("import-from")):
        yield Restriction(key, value, of_source(source))
    volume = volume_of(value) if is_mount(key) else volume_in(key, value)
    if volume.startswith("/"):
        yield Restriction(key, value, _host_path())
    elif volume == "cdrom":
        yield Restriction(key, value, Privilege("/", ("Sys.Console",)))
    elif is_address(volume):
        yield Restriction(key, value, Download())
    elif volume and not is_new(volume):
        is_iso = owner_of(volume) is None and ":iso/" in volume
        yield Restriction(key, value, Volume(volume), inherited_by=_COPIES if is_iso else ())


def _root_key(key: str) -> Root:
    return Root(f"only root can set '{key}' config")  # clients match this text


def _host_path() -> Root:
    return Root(Message("Only root@pam may give a guest a file or device of the host."))
