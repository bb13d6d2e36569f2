"""A container's settings beyond the schema: its volumes, and what a new one or a clone gets. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping

from cluster.errors import InvalidInput
from cluster.formats.paths import normal_path
from cluster.guests import creation
from cluster.guests.config import Values
from cluster.guests.drives import DriveWish, Wish, is_memory, new_size
from cluster.guests.keys import Kind, is_mount, series_name, series_of
from cluster.guests.properties import Properties, parse_properties, render_properties
from cluster.guests.tags import DEFAULT_STYLE, TagStyle
from cluster.guests.volume_ids import on_pool
from cluster.message import Message

MEMORY_MIB, SWAP_MIB, VOLUME_MIB_MIN = 512, 512, 8
_NUMBER = r"[0-9]+(\.[0-9]+)?"
_MOUNTABLE = re.compile(rf"/[^=]*|[\w.-]+:({_NUMBER}|[0-9]+/[\w.-]+\.(raw|subvol))", re.ASCII)


def checked(
    given: Mapping[str, str],
    random: creation.Random,
    before: Mapping[str, str],
    mac_prefix: str = creation.MAC_PREFIX,
    stored: Mapping[str, str] | None = None,
    tag_style: TagStyle = DEFAULT_STYLE,
) -> Values:
    """The values in canonical form. Raises InvalidInput by key.

    A NIC keeps the MAC address that it had `before`. `stored` is as in `creation.checked`, and defaults to `before`.
    """
    values = creation.checked(Kind.CONTAINER, given, before if stored is None else stored, tag_style=tag_style)
    faults = {}
    for key, value in values.items():
        try:
            if key != "description" and not _is_printable(key, value):
                raise ValueError(Message("has a character that cannot be printed"))
            if is_mount(key):
                _check_mount(key, value)
                values[key] = as_stored(mount_text(parse_properties(value, "volume")), before.get(key, ""))
            elif key in ("nameserver", "searchdomain") and value != (before if stored is None else stored).get(key):
                values[key] = " ".join(words(value))
            elif series_name(key) == "net":
                address = parse_properties(before.get(key, "")).get("hwaddr") or creation.new_mac(random, mac_prefix)
                values[key] = _card_text({"hwaddr": address, "type": "veth"} | parse_properties(value))
        except ValueError as error:
            faults[key] = str(error)
    if faults:
        raise InvalidInput("Parameter verification failed.", fields=faults)
    return values


def with_storage(values: Mapping[str, str], storage: str) -> Values:
    """A new volume that is given only as a size goes on `storage`."""
    return {
        key: f"{storage}:{value}" if is_mount(key) and re.match(rf"{_NUMBER}(,|$)", value) else value
        for key, value in values.items()
    }


def mount_text(mount: Properties) -> str:
    """In Proxmox VE's order, which scripts rely on: the volume, `mp`, and the other options by name."""
    names = sorted(mount.keys() - {"volume"}, key=lambda name: (name != "mp", name))
    return ",".join([mount["volume"], *(f"{name}={mount[name]}" for name in names)])


def as_stored(mount: str, stored: str) -> str:
    """`stored` if it has the same options, because another order is not a change."""
    return stored if parse_properties(mount, "volume") == parse_properties(stored, "volume") else mount


def series(values: Values, name: str, default: str = "") -> dict[int, Properties]:
    """`net0`, `net1` … by their numbers."""
    numbers = sorted(each[1] for each in map(series_of, values) if each and each[0] == name)
    return {number: parse_properties(values[f"{name}{number}"], default) for number in numbers}


def volume_of(value: str) -> str:
    return parse_properties(value, "volume").get("volume", "")


def mount_point_of(value: str) -> str:
    """The absolute path in the container. A config file may have a relative one."""
    return normal_path("/" + parse_properties(value, "volume")["mp"])


def mounted(values: Values) -> dict[str, str]:
    """By key, each volume or folder of the host."""
    return {key: volume_of(values[key]) for key in sorted(values, key=lambda key: key != "rootfs") if is_mount(key)}


def reaches_host(values: Values) -> list[str]:
    """Keys that give it a folder or a device of the node."""
    folders = [key for key, volume in mounted(values).items() if volume.startswith("/")]
    return [*folders, *(f"dev{number}" for number in series(values, "dev"))]


def wish_of(key: str, value: str) -> DriveWish:
    options = parse_properties(value, "volume")
    volume = options.pop("volume")
    storage, _, size = volume.partition(":")
    if volume.startswith("/") or not re.fullmatch(_NUMBER, size):
        return DriveWish(key, Wish.THERE, storage, source=volume, options=options)
    return DriveWish(key, Wish.NEW, storage, new_size(key, size, 1 << 20), "", "raw", options)


def cloned(values: Values, random: creation.Random, mac_prefix: str = creation.MAC_PREFIX) -> Values:
    own = ("lock", "parent", "template", "description", "protection")
    found = {key: value for key, value in values.items() if key not in own and not key.startswith("unused")}
    for number, card in series(values, "net").items():
        found[f"net{number}"] = _card_text(card | {"hwaddr": creation.new_mac(random, mac_prefix)})
    return found


def words(text: str) -> list[str]:
    return [each for each in re.split(r"[,;\s]+", text) if each]


def _is_printable(key: str, value: str) -> bool:
    allowed = {"env": "\0\t", "entrypoint": "\t"}.get(key, "")
    return value.translate(str.maketrans("", "", allowed)).isprintable()


def _check_mount(key: str, value: str) -> None:
    """Raises ValueError with the reason."""
    if is_memory(volume := volume_of(value)) or not (_MOUNTABLE.fullmatch(volume) or on_pool(volume)):
        raise ValueError("volume must be STORAGE:SIZE, a .raw or .subvol volume of a container, or a path without =")
    wish = wish_of(key, value)
    if wish.wish is Wish.NEW and wish.size < VOLUME_MIB_MIN << 20:
        raise ValueError(Message("must be at least {size} MiB", size=VOLUME_MIB_MIN))


def _card_text(card: Properties) -> str:
    return f"name={render_properties(card, 'name')}"
