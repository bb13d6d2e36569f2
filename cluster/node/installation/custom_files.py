"""Finds the network and mount settings in a host's files that its record does not cover. Blocking."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from pathlib import Path

from cluster.errors import Unavailable
from cluster.first_boot.custom import CustomSettings, FormerFile, hosts_entries
from cluster.first_boot.record import HostRecord, is_restorable
from cluster.first_boot.section import Mount
from cluster.netconfig.ifupdown import hooks, links
from cluster.netconfig.ifupdown.syntax import Block, Document, Line
from cluster.node.host.files import text_of
from cluster.storage import fstab

HOSTS_MAX, TEXT_MAX = 500, 64 << 10  # the store and the installer limit the size of a file
NOT_COPIED = "# This file was not copied, because it is binary, unreadable or too large.\n"
_WHOLE_FILES = (
    "network/if-*.d/*",
    "netplan/*.yaml",
    "systemd/network/*.net*",
    "systemd/network/*.d/*.conf",
    "networkd-dispatcher/*.d/*",
    "NetworkManager/system-connections/*",
    "NetworkManager/dispatcher.d/**/*",
    "systemd/system/*.mount",
    "systemd/system/*.automount",
    "crypttab",
)
_RESTORED_OPTION = re.compile(
    r"(#|address|netmask|network|broadcast|gateway|hwaddress|mtu|slaves|vlan-(id|raw-device)|dns-(nameservers|search)"
    r"|bridge-(ports|ports-condone-regex|vids|vlan-aware)|bond-(slaves|master|mode|primary|xmit-hash-policy)) .*"
    r"|bridge-stp (off|no)|bridge-fd 0|bond-miimon 100|bond-lacp-rate (fast|1)"
)
_SECRET = re.compile(r"""(?i)((?:pass(?:word|wd|phrase)?|secret|psk|key|token)\d?["']?[ \t=:]+).+""")
_SECRET_OPTION = re.compile(r"(?i)\b((?:pass(?:word)?2?|secret)=|user(?:name)?=[^,\s%]*%)(?:,,|[^,\s])+")


def read(root: Path, node: str, record: HostRecord) -> CustomSettings:
    hosts = list(hosts_entries(text_of(root / "etc/hosts"), node))
    texts = {
        "/etc/fstab": "".join(_fstab(root, record.disks.mounts)),
        "/etc/network/interfaces": _masked("".join(_stanzas(root, record))),
        **dict(_whole_files(root, record.disks.mounts)),
        "/etc/hosts": "".join(f"{each}\n" for each in hosts[HOSTS_MAX:]),
    }
    files, room = [], TEXT_MAX
    for path, text in texts.items():
        if text:
            copy = NOT_COPIED if len(text) > room or "\0" in text else text.encode(errors="replace").decode()
            files.append(FormerFile(re.sub(r"[^A-Za-z0-9/.@+-]", "_", path)[:200], copy))
            room -= len(copy)
    return CustomSettings(tuple(hosts[:HOSTS_MAX]), tuple(files))


def _fstab(root: Path, restored: Sequence[Mount]) -> Iterator[str]:
    for line in text_of(root / "etc/fstab").splitlines():
        if len(fields := line.split()) < 3 or fields[0].startswith("#"):
            continue
        path, kind, options = [*fields, "defaults"][1:4]
        is_system = kind == "swap" or re.fullmatch(r"/|/proc|/boot(/efi)?|/media/cdrom\d*", path)
        is_restored = any(each.path == path for each in restored) and {*options.split(",")} <= {"defaults", "nofail"}
        if not (is_system or is_restored):
            yield _SECRET_OPTION.sub(r"\1REMOVED", line) + "\n"


def _stanzas(root: Path, record: HostRecord) -> Iterator[str]:
    """Also those of included files."""
    main, layout = root / "etc/network/interfaces", record.layout
    try:
        stanzas = [each for each in Document(main, native=False).blocks() if each.name]
    except Unavailable:
        yield NOT_COPIED if main.exists() else ""
        return
    for stanza in stanzas:
        is_kept = stanza.name in layout and is_restorable(layout, stanza.name)
        if lost := [each.text for each in stanza.options if each.key and not (is_kept and _is_restored(stanza, each))]:
            yield "".join([stanza.head.text, *lost])


def _is_restored(stanza: Block, line: Line) -> bool:
    if not line.is_hook:
        return bool(_RESTORED_OPTION.fullmatch(f"{line.key} {line.value}"))
    if effect := hooks.effect(stanza, line):
        return effect.device in ("", stanza.name)
    return links.is_generated(line) or hooks.mtu(hooks.only_command(stanza, line)) is not None


def _whole_files(root: Path, restored: Sequence[Mount]) -> Iterator[tuple[str, str]]:
    """Without the files of packages, which are conffiles or links into /lib and /usr."""
    known = {*re.findall(r"\n (/etc/\S+) [0-9a-f]{32}", text_of(root / "var/lib/dpkg/status"))}
    known |= {str(fstab.unit_file(each.path)) for each in restored}
    for file in (each for pattern in _WHOLE_FILES for each in sorted((root / "etc").glob(pattern))):
        path = f"/{file.relative_to(root)}"
        if path in known or not file.is_file() or re.match(r"/lib/|/usr/(?!local/)", str(file.resolve())):
            continue
        if file.stat().st_size > TEXT_MAX:
            yield path, NOT_COPIED
        elif re.search(r"(?m)^[ \t]*[^#\s]", text := text_of(file)):
            yield path, _masked(text)


def _masked(text: str) -> str:
    """The answer file stays on its medium, and these secrets would not expire with its token."""
    return _SECRET.sub(r"\1REMOVED", _SECRET_OPTION.sub(r"\1REMOVED", text))
