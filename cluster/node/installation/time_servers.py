"""Reads and sets the NTP servers of chrony or systemd-timesyncd."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Sequence
from pathlib import Path

from cluster.corosync import names
from cluster.errors import InvalidInput
from cluster.node.engine.corosync_files import write_durably
from cluster.node.host.files import text_of

_CHRONY_FILES = ("chrony.conf", "conf.d/*.conf", "sources.d/*.sources")
_TIMESYNCD_FILES = ("timesyncd.conf", "timesyncd.conf.d/*.conf")


def read(root: Path) -> tuple[str, ...]:
    found, usable = list[str](), []
    if _has_chrony(root):
        found = re.findall(r"(?m)^[ \t]*(?:server|pool)[ \t]+(\S+)", _text(root / "etc/chrony", _CHRONY_FILES))
    else:
        for value in re.findall(r"(?m)^[ \t]*NTP[ \t]*=(.*)", _text(root / "etc/systemd", _TIMESYNCD_FILES)):
            found = found + value.split() if value.strip() else []
    for server in dict.fromkeys(found):
        with contextlib.suppress(InvalidInput):  # another host cannot use a loopback address
            usable.append(names.link_address(server.rstrip(".")))
    return tuple(usable)


def write(root: Path, servers: Sequence[str]) -> str:
    """Returns the service to restart. Raises OSError."""
    if _has_chrony(root):
        service, path = "chrony", root / "etc/chrony/sources.d/quire.sources"
        text = "".join(f"server {each} iburst\n" for each in servers)
    else:
        service, path = "systemd-timesyncd", root / "etc/systemd/timesyncd.conf.d/quire.conf"
        text = f"[Time]\nNTP=\nNTP={' '.join(servers)}\n"
    path.parent.mkdir(parents=True, exist_ok=True)
    path.parent.chmod(0o755)  # the service is unprivileged, and the daemon's umask is stricter
    write_durably(path, text.encode(), 0o644)
    return service


def _has_chrony(root: Path) -> bool:
    return (root / "usr/sbin/chronyd").exists()


def _text(directory: Path, patterns: Sequence[str]) -> str:
    return "\n".join(text_of(path) for pattern in patterns for path in sorted(directory.glob(pattern)))
