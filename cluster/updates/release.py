"""The format of a release archive, and the rules for accepting one.

The archive is an uncompressed tar file of a flat apt repository. The signed `InRelease` has the checksum of `Packages`,
which has the checksums of the packages.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from datetime import UTC, datetime
from email.parser import HeaderParser
from email.utils import parsedate_to_datetime
from typing import NamedTuple

from cluster.control.update_requests import RELEASE_BYTES_MAX
from cluster.errors import InvalidInput
from cluster.health.releases import release
from cluster.message import Message

PACKAGE, KEYRING_PACKAGE = "quire", "quire-archive-keyring"
KEYRING = f"usr/share/keyrings/{KEYRING_PACKAGE}.gpg"
SIGNED, INDEX = "InRelease", "Packages"
INDEX_BYTES_MAX, FILES_MAX = 1 << 20, 64
FUTURE_S = 10  # apt's tolerance
NOT_AN_ARCHIVE = Message("The file is not a complete release archive. Use the .tar file from script/build-repository.")
UNSIGNED = Message("The release is not signed.")
_PACKAGE_FILE = re.compile(r"[a-z0-9][A-Za-z0-9.+~_-]{0,200}\.deb")


class Package(NamedTuple):
    name: str
    version: str
    architecture: str
    file: str
    sha256: str


def check_size(size: int) -> None:
    if size > RELEASE_BYTES_MAX:
        raise InvalidInput(Message("A release archive can have at most {size} MiB.", size=RELEASE_BYTES_MAX >> 20))


def check_member(name: str, size: int, earlier: Collection[str], *, is_file: bool) -> None:
    """No accepted name has a slash, so nothing can be unpacked outside the release's directory."""
    is_index = name in (SIGNED, INDEX)
    if not is_file or name in earlier or not (is_index or _PACKAGE_FILE.fullmatch(name)):
        raise _unexpected(name)
    if len(earlier) >= FILES_MAX or not 0 <= size <= (INDEX_BYTES_MAX if is_index else RELEASE_BYTES_MAX):
        raise InvalidInput(NOT_AN_ARCHIVE)


def check_dates(signed: str, now_s: float) -> None:
    fields = HeaderParser().parsestr(signed)
    if (date := _date(fields.get("Date", ""))).timestamp() > now_s + FUTURE_S:
        raise InvalidInput(
            Message("The release is not valid before {date} UTC. Check the node's clock.", date=f"{date:%F %R}")
        )
    if "Valid-Until" in fields and (date := _date(fields["Valid-Until"])).timestamp() < now_s:
        raise InvalidInput(Message("The release expired on {date}. Upload a newly signed one.", date=f"{date:%F}"))


def check_contents(signed: str, index: str, checksums: Mapping[str, str]) -> None:
    """`signed` is the verified text of `InRelease`, and `checksums` has the SHA-256 of every unpacked file."""
    rows = map(str.split, HeaderParser().parsestr(signed).get("SHA256", "").splitlines())
    if not any(row[::2] == [checksums.get(INDEX), INDEX] for row in rows):
        raise modified(INDEX)
    listed = {each.file: each.sha256 for each in packages(index)}
    for name, checksum in listed.items():
        if checksums.get(name) != checksum:
            raise modified(name)
    if others := checksums.keys() - {SIGNED, INDEX, *listed}:
        raise _unexpected(min(others))


def packages(index: str) -> list[Package]:
    paragraphs = (HeaderParser().parsestr(each) for each in index.split("\n\n") if each.strip())
    fields = ("Package", "Version", "Architecture", "Filename", "SHA256")
    return [Package(*(each.get(name, "").removeprefix("./") for name in fields)) for each in paragraphs]


def versions(index: str, architecture: str) -> dict[str, str]:
    """By package name. Raises InvalidInput unless Quire is among them."""
    found = {each.name: each.version for each in packages(index) if each.architecture in (architecture, "all")}
    if PACKAGE not in found:
        raise InvalidInput(Message("The release has no quire package for {architecture}.", architecture=architecture))
    return found


def check_upgrade(installed: str, offered: str, *, is_older: bool) -> None:
    """The same version is accepted: other nodes may lack it, or the release may bring a new key."""
    if is_older:
        raise InvalidInput(
            Message("Release {offered} is older than the installed {installed}.", offered=offered, installed=installed)
        )
    major, minor, *_ = (*release(installed), 0, 0)
    # Only consecutive releases can work in one cluster.
    if release(offered)[:2] > (major, minor + 1) and release(offered)[:2] != (major + 1, 0):
        raise InvalidInput(
            Message(
                "Upgrading from {installed} to {offered} would skip a release. Install the releases in order.",
                offered=offered,
                installed=installed,
            )
        )


def modified(name: str) -> InvalidInput:
    return InvalidInput(
        Message("{file} is missing or was modified after signing. Get a new copy of the release.", file=name)
    )


def _unexpected(name: str) -> InvalidInput:
    return InvalidInput(Message("The archive contains {file}, which is not part of a release.", file=ascii(name)))


def _date(text: str) -> datetime:
    try:
        return parsedate_to_datetime(text).astimezone(UTC)
    except ValueError:
        raise InvalidInput(NOT_AN_ARCHIVE) from None
