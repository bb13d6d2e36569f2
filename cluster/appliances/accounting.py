"""The check that every import passes: each disk is read from its own files, or is named in a refusal or a warning.

A reader lists the disks that a description names separately from those that it can attach, so a kind of device that it
does not know is reported too.
"""

from __future__ import annotations

from collections.abc import Hashable

from cluster.appliances.model import Appliance, SourceDisk
from cluster.errors import InvalidInput
from cluster.message import Message

LEFT_OUT_MAX = 100


def disk_warnings(appliance: Appliance) -> list[dict[str, str]]:
    """Raises InvalidInput."""
    disks = appliance.disks
    _check_distinct(disks)
    imported = {each.reference for each in disks}
    left_out = [each for each in dict.fromkeys(appliance.named_disks) if each not in imported]
    if len(left_out) > LEFT_OUT_MAX:
        raise InvalidInput(f"More than {LEFT_OUT_MAX} disks cannot be imported, such as {left_out[0][-255:]}.")
    found = {
        "disk-ignored": left_out,
        "disk-relocated": [each.reference for each in disks if each.file and _has_directory(each.reference)],
        "disk-size-differs": [
            each.reference for each in disks if each.parts and each.stated_bytes not in (0, each.found_bytes)
        ],
    }
    return [{"type": type_, "value": name[-255:]} for type_, names in found.items() for name in names]


def _has_directory(reference: str) -> bool:
    return "/" in reference.replace("\\", "/").removeprefix("./")


def _check_distinct(disks: list[SourceDisk]) -> None:
    owners: dict[Hashable, SourceDisk] = {}
    for disk in disks:
        for identity, file in disk.parts.items():
            if (owner := owners.setdefault(identity, disk)) is not disk:
                raise InvalidInput(
                    Message(
                        "The disks {first} and {second} would both be read from {file}. Copy the second disk under "
                        "another name, for example with vmkfstools -i, and enter that name in the .vmx or .ovf file.",
                        first=owner.reference[-255:],
                        second=disk.reference[-255:],
                        file=file,
                    )
                )
