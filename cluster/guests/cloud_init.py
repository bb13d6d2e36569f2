"""What a new system reads at its first start by cloud-init: its name, who signs in, its addresses. Pure.

Four documents make the disc: user-data, network-config, meta-data and vendor-data. Each may be somebody's own instead,
by `cicustom`. The values are a guest's settings, as its file holds them.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Mapping
from typing import Any

from cluster.errors import InvalidInput
from cluster.guests import ssh_keys
from cluster.guests.config import GuestConfig
from cluster.guests.keys import is_drive, series_name, series_of
from cluster.guests.properties import is_true, parse_properties, render_properties
from cluster.guests.schema.vm import CLOUD_INIT

FILES = {"user": "user-data", "network": "network-config", "meta": "meta-data", "vendor": "vendor-data"}
PLAIN_KEYS = ("cicustom", "cipassword", "citype", "ciupgrade", "ciuser", "name", "nameserver", "searchdomain",
              "sshkeys")  # fmt: skip
# cloud-init recognizes only some hashes under `password`, and would take these for the password itself.
_NEWER_HASH = re.compile(r"\$(?:y|gy|7|2b)(?:\$[^:]+){2}")
_DISC = re.compile(r"-cloudinit(\.[a-z0-9]+)?$")
_MAC = re.compile(r"(?:[0-9a-f]{2}:){5}[0-9a-f]{2}", re.IGNORECASE)


def is_for_it(key: str) -> bool:
    """Is this a setting that nobody but the system inside reads, from the disc?"""
    return key in PLAIN_KEYS or series_name(key) == "ipconfig"


def is_disc(volume: str) -> bool:
    """By its name: a storage may be called anything."""
    return _DISC.search(volume) is not None


def drive_of(values: Mapping[str, str]) -> str:
    """The volume that is the disc; empty for a machine without one."""
    found = (parse_properties(value, "file").get("file", "") for key, value in values.items() if is_drive(key))
    return next(filter(is_disc, found), "")


def own_documents(values: Mapping[str, str]) -> dict[str, str]:
    """Which snippet is which document. Raises InvalidInput."""
    return parse_properties(_usable("cicustom", values.get("cicustom", "")))


# --- the documents ----------------------------------------------------------------------------------------------------


def documents(values: Mapping[str, str], guest_id: int, own: Mapping[str, str] | None = None) -> dict[str, str]:
    """By part. `own` are the texts of those that are somebody's own. Raises InvalidInput."""
    own = own or {}
    made = {
        "user": own.get("user") or "#cloud-config\n" + _yaml(_user(values, guest_id)),
        "network": own.get("network") or _yaml(_network(values)),
        "vendor": own.get("vendor", ""),
    }
    # Another id makes it another machine's first start: what was changed is read.
    instance = hashlib.sha1((made["user"] + made["network"]).encode(), usedforsecurity=False).hexdigest()
    made["meta"] = own.get("meta") or _yaml({"instance-id": instance})
    return {part: made[part] for part in FILES}


def _yaml(document: Mapping[str, Any]) -> str:
    import yaml  # many nodes never need it

    return str(yaml.safe_dump(document, sort_keys=False, allow_unicode=True, width=1000))


def _user(values: Mapping[str, str], guest_id: int) -> dict[str, Any]:
    name = values.get("name", f"VM{guest_id}")
    host, _, domain = name.partition(".")
    domain = domain or next(iter(_words(values.get("searchdomain", ""))), "")
    told: dict[str, Any] = {"hostname": host, "manage_etc_hosts": True}
    if domain:
        told["fqdn"] = f"{host}.{domain}"
    if user := values.get("ciuser"):
        told["user"] = user
        if user == "root":
            told["disable_root"] = False
    if _NEWER_HASH.fullmatch(password := values.get("cipassword", "")):
        told["user"] = ({"name": user} if user else {}) | {"hashed_passwd": password, "lock_passwd": False}
    elif password:
        told["password"] = password
    if keys := ssh_keys.keys_of(values.get("sshkeys", "")):
        told["ssh_authorized_keys"] = keys
    return told | {
        "chpasswd": {"expire": False}, "users": ["default"], "package_upgrade": is_true(values.get("ciupgrade"), True),
    }  # fmt: skip


def _network(values: Mapping[str, str]) -> dict[str, Any]:
    """Cards are known by their addresses. The first one asks by DHCP where nothing is said of any."""
    cards = sorted(series[1] for key in values if (series := series_of(key)) and series[0] == "net")
    is_said = any(series_name(key) == "ipconfig" for key in values)
    told: list[dict[str, Any]] = []
    for number in cards:
        said = values.get(f"ipconfig{number}", "" if is_said or number != cards[0] else "ip=dhcp")
        if said and (mac := _MAC.search(values[f"net{number}"])):
            card = {"type": "physical", "name": f"eth{number}", "mac_address": mac[0].lower()}
            told.append(card | {"subnets": _subnets(f"ipconfig{number}", said)})
    servers, domains = _words(values.get("nameserver", "")), _words(values.get("searchdomain", ""))
    if servers or domains:
        told.append({"type": "nameserver", "address": servers, "search": domains})
    return {"version": 1, "config": told}


def _subnets(key: str, value: str) -> list[dict[str, str]]:
    given = parse_properties(_usable(key, value))
    found = []
    for address, gateway, static, automatic in (
        ("ip", "gw", "static", {"dhcp": "dhcp4"}),
        ("ip6", "gw6", "static6", {"dhcp": "dhcp6", "auto": "ipv6_slaac"}),
    ):
        if (text := given.get(address, "")) in automatic:
            found.append({"type": automatic[text]})
        elif text:
            found.append({"type": static, "address": text} | ({"gateway": given[gateway]} if gateway in given else {}))
    return found


def _usable(key: str, value: str) -> str:
    """Raises InvalidInput for a stored value with invalid options. Release 0.2.0 accepted and skipped bare words."""
    usable, problems = CLOUD_INIT[key.rstrip("0123456789")].read(render_properties(parse_properties(value)))
    if problems:
        raise InvalidInput(f"Invalid {key}: {problems[0].reason}.", fields={key: problems[0].reason})
    return usable


def _words(text: str) -> list[str]:
    return [word for word in re.split(r"[\s,;]+", text) if word]


# --- what the disc was made of ----------------------------------------------------------------------------------------


def changes(config: GuestConfig, wanted: Mapping[str, str]) -> list[dict[str, str | int]]:
    """Each setting as the disc has it (`value`), and its `wanted` value if that differs."""
    on_disc = config.special.get("cloudinit", {})
    now = {key: value for key, value in wanted.items() if is_for_it(key)}
    rows: list[dict[str, str | int]] = []
    for key in sorted({*on_disc, *now}):
        row: dict[str, str | int] = {"key": key}
        if key in on_disc:
            row["value"] = on_disc[key]
        if key not in now:
            row["delete"] = 1
        elif now[key] != on_disc.get(key):
            row["pending"] = now[key]
        rows.append(row)
    return rows


def note_disc(config: GuestConfig) -> None:
    """Which settings the disc is made of is kept beside them, to tell later what has changed since."""
    config.special.pop("cloudinit", None)
    if drive_of(config.main):
        config.special["cloudinit"] = {key: value for key, value in config.main.items() if is_for_it(key)}
