"""Parses answer.toml: Proxmox VE's format, with the additions in docs/reference/answer-file.md. Pure."""

from __future__ import annotations

import json
import re
import tomllib
from typing import Any

from cluster.first_boot import root_login, section
from cluster.formats.text import read_text
from cluster.secret import Secret
from installer import layout, values
from installer.model import Addressing, Answer, DiskSetup, Filter, Network
from installer.table import Table, checking, refuse
from installer.values import choice

BYTES_MAX = 1 << 20
_GLOBAL = (
    "fqdn keyboard country timezone mailto root-password root-password-hashed root-ssh-keys reboot-mode reboot-on-error"
)
_NETWORK = "source cidr gateway dns search filter interface-name-pinning"
_DISK_SETUP = "filesystem disk-list filter filter-match lvm mdadm overwrite overwrite-uuid overwrite-until zfs btrfs"
_UNSUPPORTED = {
    "zfs": "ZFS is not supported for the system disk, because Debian ships it only as source code.",
    "btrfs": "Btrfs is not supported for the system disk, because Quire has no Btrfs storage.",
}
_DISKS_NEEDED = {"raid1": 2, "raid10": 4, "raidz-1": 3, "raidz-2": 4, "raidz-3": 5}


def parse(data: bytes) -> Answer:
    """Raises InvalidInput, with a message that starts with the key."""
    top = Table(_document(data), "", "global network disk-setup first-boot cluster")
    top.require("global", "network", "disk-setup")
    table = top.table("global", _GLOBAL)
    fqdn, default_domain = _name(table)
    password_key = table.one_of("root-password", "root-password-hashed")
    hashed = password_key.endswith("hashed")
    return Answer(
        fqdn=fqdn,
        default_domain=default_domain,
        password=Secret(table.text(password_key, values.password_hash if hashed else values.password)),
        password_is_hashed=hashed,
        keyboard=table.text("keyboard", values.keyboard, "en-us"),
        timezone=table.text("timezone", values.timezone, "UTC"),
        country=table.text("country", values.country),
        mailto=table.text("mailto", values.email),
        ssh_keys=_ssh_keys(table),
        power_off=table.text("reboot-mode", choice("reboot", "power-off")) == "power-off",
        reboot_on_error=table.flag("reboot-on-error"),
        network=_network(top.table("network", _NETWORK)),
        disks=_disks(top.table("disk-setup", _DISK_SETUP)),
        hook_ordering=_hook_ordering(top),
        cluster=section.parse(top.table("cluster").values),
    )


def notes(answer: Answer) -> list[str]:
    """Proxmox VE requires these keys, so refusing them would refuse all of its answer files."""
    found = ["global.country has no effect: apt uses Debian's worldwide mirror network."] if answer.country else []
    if answer.mailto and answer.cluster.join:
        found.append("global.mailto has no effect: the node gets its users from the cluster.")
    return found


def _document(data: bytes) -> dict[str, Any]:
    if len(data) > BYTES_MAX:
        refuse("answer.toml", "The file is larger than 1 MiB.")
    try:
        text = read_text(data).text
        return _json(text) if text.lstrip().startswith("{") else tomllib.loads(text)
    except (ValueError, RecursionError) as error:
        # The parser's own message may quote part of a password.
        place = re.search(r"at line \d+, column \d+|at end of document", str(error))
        hint = "Strings need straight quotes, and each key and section may appear only once."
        refuse("answer.toml", f"Invalid TOML{f' {place[0]}' if place else ''}. {hint}")


def _json(text: str) -> dict[str, Any]:
    """As answer servers send it, with null for a key that is not set."""

    def table(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
        if len(dict(pairs)) < len(pairs):
            raise ValueError("duplicate key")
        return {key: value for key, value in pairs if value is not None}

    try:
        document: dict[str, Any] = json.loads(text, object_pairs_hook=table)
        json.dumps(document, ensure_ascii=False).encode()  # a lone surrogate would fail after the disk is erased
    except (ValueError, RecursionError):
        refuse("answer.toml", "Invalid JSON. Each key may appear only once, and strings must be valid Unicode.")
    return document


def _ssh_keys(table: Table) -> tuple[str, ...]:
    with checking(f"{table.prefix}root-ssh-keys"):
        return tuple(map(values.ssh_key, root_login.key_lines("\n".join(table.texts("root-ssh-keys")))))


def _name(table: Table) -> tuple[str, str]:
    table.require("fqdn")
    if not isinstance(table.values["fqdn"], dict):
        return table.text("fqdn", values.fqdn), ""
    fqdn = table.table("fqdn", "source domain")
    fqdn.text("source", choice("from-dhcp"))
    return "", fqdn.text("domain", lambda text: text and values.domain(text))


def _network(table: Table) -> Network:
    table.require("source")
    static = None
    if table.text("source", choice("from-dhcp", "from-answer")) == "from-answer":
        table.require("cidr")
        cidr = table.text("cidr", values.cidr)
        static = Addressing(cidr, table.text("gateway", values.gateway_of(cidr)), table.texts("dns", values.address))
        if len(static.dns) > 3:
            table.refuse("dns", "At most three DNS servers are supported.")
    for key in ("cidr", "gateway", "dns"):
        if key in table and not static:
            table.refuse(key, 'This key needs source = "from-answer".')
    pinning = _pinning(table.table("interface-name-pinning", "enabled mapping"))
    search = table.text(
        "search", lambda text: " ".join(values.search_domain(each.rstrip(".")) for each in text.split())
    )
    return Network(static, _filter(table), search, pinning)


def _pinning(table: Table) -> dict[str, str] | None:
    mapping = table.table("mapping")
    with checking(f"{table.prefix}mapping"):
        names = {values.mac(key).lower(): mapping.text(key, values.interface_name) for key in mapping.values}
    if len(set(names.values())) < len(mapping.values):
        table.refuse("mapping", "Each MAC address and each name may appear only once.")
    if names and not table.flag("enabled"):
        table.refuse("mapping", "This key needs enabled = true.")
    return names if table.flag("enabled") else None


def _filter(parent: Table) -> Filter:
    table = parent.table("filter")
    if "filter" in parent and not table.values:
        parent.refuse("filter", "The filter needs at least one udev property.")
    return {key: table.texts(key) for key in sorted(table.values)}


def _disks(table: Table) -> DiskSetup:
    table.require("filesystem")
    for unused, other in ("disk-list", "filter"), ("filter", "disk-list"):
        if table.values.get(unused) in ([], {}) and table.values.get(other):  # answer servers send both
            del table.values[unused]
    selector = table.one_of("disk-list", "filter")
    names = tuple(each.removeprefix("/dev/") for each in table.texts("disk-list"))
    if len(set(names)) < len(names):
        table.refuse("disk-list", "The list contains a duplicate disk.")
    filesystem = _filesystem(table, len(names))
    mirror = bool(table.table("mdadm", "raid").text("raid", choice("raid1")))
    if selector == "disk-list" and len(names) != 1 + mirror:
        table.refuse("disk-list", 'List one disk, or two disks with mdadm.raid = "raid1".')
    lvm = table.table("lvm", "hdsize swapsize maxroot maxvz minfree")
    sizes = {key: lvm.size_mib(key) for key in sorted(lvm.values)}
    layout.divide(sizes, sizes.get("hdsize", 1 << 42), 0)  # refuses the sizes that no disk could satisfy
    match_all = table.text("filter-match", choice("any", "all")) == "all"
    overwrite, uuids = table.flag("overwrite"), table.texts("overwrite-uuid", values.uuid)
    with checking(f"{table.prefix}overwrite-until"):
        until_s = values.moment_s(str(table.values["overwrite-until"])) if "overwrite-until" in table else None
    return DiskSetup(filesystem, names, _filter(table), match_all, mirror, overwrite, uuids, until_s, sizes)


def _filesystem(table: Table, disk_count: int) -> str:
    if reason := _UNSUPPORTED.get(name := table.text("filesystem").lower()):
        level = table.table(name).text("raid").lower()
        if 0 < disk_count < _DISKS_NEEDED.get(level, 0):
            reason += f" Also, {level} needs at least {_DISKS_NEEDED[level]} disks."
        table.refuse("filesystem", f'{reason} Use ext4 or xfs, with mdadm.raid = "raid1" for a mirror.')
    for key in _UNSUPPORTED:
        if key in table:
            table.refuse(key, "These options do not apply to ext4 or xfs.")
    return table.text("filesystem", choice("ext4", "xfs"))


def _hook_ordering(top: Table) -> str:
    if "first-boot" not in top:
        return ""
    table = top.table("first-boot", "source ordering url cert-fingerprint")
    if table.text("source") != "from-iso" or "url" in table or "cert-fingerprint" in table:
        table.refuse("source", 'Only "from-iso" is supported. Add the script with prepare-iso --on-first-boot.')
    return table.text("ordering", choice("before-network", "network-online", "fully-up"), "fully-up")
