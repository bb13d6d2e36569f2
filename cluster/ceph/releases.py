"""Ceph's releases and their end of life, from https://docs.ceph.com/en/latest/releases/."""

from __future__ import annotations

import re
from datetime import date
from typing import NamedTuple

from cluster.ceph.maps import Maps, Osd, Service
from cluster.health.releases import release as sort_key
from cluster.message import Message


class Release(NamedTuple):
    major: int
    name: str
    end_of_life: date  # an estimate while it is in the future


RELEASES = (
    Release(14, "nautilus", date(2021, 6, 30)),
    Release(15, "octopus", date(2022, 8, 9)),
    Release(16, "pacific", date(2024, 3, 4)),
    Release(17, "quincy", date(2025, 1, 13)),
    Release(18, "reef", date(2026, 3, 20)),
    Release(19, "squid", date(2026, 12, 2)),
    Release(20, "tentacle", date(2027, 6, 1)),
    Release(21, "umbrella", date(2028, 6, 1)),
)
OF_DEBIAN_13 = 18


def short_version(text: str) -> str:
    """18.2.7, from a package's version or from `ceph version 18.2.7 (…) reef (stable)`."""
    found = re.search(r"\d{1,4}\.\d{1,4}\.\d{1,4}", text)
    return found[0] if found else ""


def major_of(version: str) -> int:
    """0 if the version is unknown."""
    return next(iter(sort_key(version)), 0)


def release_of(version: str) -> Release | None:
    return next((each for each in RELEASES if each.major == major_of(version)), None)


def name_of(version: str) -> str:
    """As `osd require-osd-release` takes it. Empty for an unknown release."""
    return release.name if (release := release_of(version)) else ""


def end_of_life(version: str, today: date) -> str:
    """A sentence if the release is no longer maintained."""
    release = release_of(version)
    if release is None or today <= release.end_of_life:
        return ""
    return Message(
        "The Ceph project stopped maintaining Ceph {major} ({name}) on {date}.",
        major=release.major,
        name=release.name.title(),
        date=release.end_of_life.isoformat(),
    )


def upgrade_advice(version: str) -> str:
    if major_of(version) < OF_DEBIAN_13:
        return Message("Upgrade the nodes to Debian 13, which has a newer release.")
    return Message("Keep installing Debian's security updates, or configure a repository with a newer release.")


def running_versions(maps: Maps) -> list[str]:
    """Oldest first."""
    daemons: tuple[Service | Osd, ...] = (*maps.monitors, *maps.managers, *maps.osds, *maps.metadata_servers)
    return sorted({each.version for each in daemons if each.is_up and each.version}, key=sort_key)
