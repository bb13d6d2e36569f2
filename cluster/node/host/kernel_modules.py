"""Checks that the next kernel has the out-of-tree modules that are loaded now, such as ZFS. Blocking.

DKMS skips a kernel whose headers are not installed, and apt still reports success.
"""

from __future__ import annotations

import re
from pathlib import Path

from cluster.message import Message
from cluster.node.host.files import text_of

# Debian installs NVIDIA's modules under a name for each driver series.
_SERIES = re.compile(r"(?<=^nvidia)(_(current|open|tesla|legacy|[0-9]+x*))+")


def reboot_obstacle(root: Path) -> str:
    """The next kernel is taken to be the newest, which is the default of Debian's boot loaders."""
    running = text_of(root / "proc/sys/kernel/osrelease").strip()
    images = (each.name.removeprefix("vmlinuz-") for each in root.glob("boot/vmlinuz-*"))
    installed = (each for each in images if (root / "lib/modules" / each).is_dir())
    release, needed = max(installed, key=_version, default=running), _loaded(root)
    if release == running:  # upgrading a DKMS package deletes the old build; other modules may be loaded with insmod
        needed &= {_name(each.name) for each in root.glob("var/lib/dkms/*")}
    if not (missing := _missing(root / "lib/modules" / release, needed)):
        return ""
    return Message(
        "The next kernel, {release}, lacks modules that this node uses: {modules}. Install linux-headers-{release} "
        "and run dkms autoinstall -k {release} before rebooting.",
        release=release,
        modules=", ".join(sorted(missing)),
    )


def _version(release: str) -> tuple[list[int], str]:
    """The digits of a flavour, such as amd64, are not part of the version."""
    return [int(each) for each in re.findall("[0-9]+", re.sub("-[a-z].*", "", release))], release


def _loaded(root: Path) -> set[str]:
    """Without live patches, and without modules that only serve others: OpenZFS 2.2 merged most of those into one."""
    rows = (line.split() for line in text_of(root / "proc/modules").splitlines())
    users = {row[0]: row[3].split(",") for row in rows if len(row) > 6 and "O" in row[6] and "K" not in row[6]}
    return {name for name in users if users.keys().isdisjoint(users[name])}


def _missing(folder: Path, needed: set[str]) -> set[str]:
    files = (line.partition(":")[0] for line in text_of(folder / "modules.dep").splitlines())
    built = (each for each in files if _name(each) in needed and (folder / each).exists())
    return needed - set(map(_name, (*built, *text_of(folder / "modules.builtin").split())))


def _name(file: str) -> str:
    return _SERIES.sub("", file.rpartition("/")[2].partition(".ko")[0].replace("-", "_"))
