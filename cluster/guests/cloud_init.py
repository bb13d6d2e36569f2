"""A VM's cloud-init settings and drive. Pure.

`cloud_init_documents.py` generates the drive's content, and `cloud_init_changes.py` tracks later changes.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from cluster.errors import InvalidInput
from cluster.guests import cloud_init_origin
from cluster.guests.cloud_init_origin import Dns, Origin, is_settled, origin_of, pinned_dns
from cluster.guests.config import GuestConfig
from cluster.guests.keys import is_drive, series_name
from cluster.guests.machine_type import WINDOWS
from cluster.guests.properties import Properties, parse_properties, render_properties
from cluster.guests.schema.vm import CLOUD_INIT

NOCLOUD, CONFIG_DRIVE, OPENNEBULA = "nocloud", "configdrive2", "opennebula"
SECTION = "cloudinit"
PLAIN_KEYS = ("cicustom", "cipassword", "citype", "ciupgrade", "ciuser", "name", "nameserver", "searchdomain",
              "sshkeys")  # fmt: skip
# cloud-init recognizes only some hashes under `password`, and would take these for the password itself.
NEWER_HASH = re.compile(r"\$(?:y|gy|7|2b)(?:\$[^:]+){2}")
# MD5, bcrypt, SHA-256, SHA-512, scrypt and yescrypt
_HASH = re.compile(r"\$(?:1|2a|2b|2y|5|6|7|y|gy)(?:\$[^:]+){2}")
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
    return options("cicustom", values.get("cicustom", ""))


def options(key: str, value: str) -> Properties:
    """Raises InvalidInput for a stored value with invalid options. Release 0.2.0 accepted and skipped bare words."""
    usable, problems = CLOUD_INIT[key.rstrip("0123456789")].read(render_properties(parse_properties(value)))
    if problems:
        raise InvalidInput(f"Invalid {key}: {problems[0].reason}.", fields={key: problems[0].reason})
    return parse_properties(usable)


def words(text: str) -> list[str]:
    return [word for word in re.split(r"[\s,;]+", text) if word]


def mac_of(nic: str) -> str:
    """In lower case; empty if the NIC has none."""
    return found[0].lower() if (found := _MAC.search(nic)) else ""


def format_of(values: Mapping[str, str]) -> str:
    if origin_of(values) is Origin.LEGACY:
        return NOCLOUD
    if values.get("citype") in (NOCLOUD, CONFIG_DRIVE, OPENNEBULA):
        return values["citype"]
    return CONFIG_DRIVE if values.get("ostype") in WINDOWS else NOCLOUD


def is_for_cloudbase(values: Mapping[str, str]) -> bool:
    """Whether Cloudbase-Init reads the drive. It needs the password in plain text."""
    return values.get("ostype") in WINDOWS and format_of(values) == CONFIG_DRIVE


def is_hash(password: str) -> bool:
    return _HASH.fullmatch(password) is not None


def warnings(values: Mapping[str, str]) -> list[str]:
    """The settings that the drive does not apply."""
    found = []
    if (citype := values.get("citype", NOCLOUD)) != NOCLOUD and origin_of(values) is Origin.LEGACY:
        found.append(
            f"citype: the VM keeps the nocloud drive that it had in Quire 0.4.0. To change to {citype}, delete citype "
            "and set it again. cloud-init then treats the VM as a new machine."
        )
    if is_for_cloudbase(values) and is_hash(values.get("cipassword", "")):
        found.append("cipassword is stored as a hash, which Windows cannot use. Set the password again.")
    if format_of(values) == OPENNEBULA and "cicustom" in values:
        found.append("cicustom has no effect with citype opennebula.")
    return found


def note_disc(config: GuestConfig, dns: Dns) -> None:
    """Record that the drive is up to date, and make the instance ID independent of the node."""
    had_drive = config.special.pop(SECTION, None) is not None
    if origin_of(config.main) is Origin.PROXMOX:  # a start records the layout, which alone would mean LEGACY
        cloud_init_origin.record(config.main, Origin.PROXMOX, pinned_dns(config.main))
    if not drive_of(config.main):
        return
    dns = pinned_dns(config.main) or dns
    for values in (config.main, *config.snapshots.values()):  # a rollback must find the same DNS settings
        if is_settled(values):
            continue
        if had_drive and origin_of(values) is Origin.QUIRE:  # its first start was on a node that still ran 0.4.0
            cloud_init_origin.record(values, Origin.LEGACY)
        else:
            cloud_init_origin.record(values, origin_of(values), dns)
