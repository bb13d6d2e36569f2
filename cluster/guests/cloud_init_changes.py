"""How a VM's settings differ from those on its cloud-init drive. Pure.

As in Proxmox VE, `[special:cloudinit]` has the former value of each changed or deleted key, and `added` names the new
keys. Quire up to 0.4.0 stored all of the drive's settings there, which reads the same: most are simply unchanged.
"""

from __future__ import annotations

from collections.abc import Mapping

from cluster.guests.cloud_init import SECTION, drive_of, is_for_it, words
from cluster.guests.cloud_init_origin import Origin, is_settled, origin_of
from cluster.guests.config import GuestConfig
from cluster.guests.keys import series_name
from cluster.guests.pending import with_pending

_ADDED = "added"


def on_drive(config: GuestConfig, values: Mapping[str, str]) -> dict[str, str]:
    """The drive's settings, if the section was written for `values`."""
    section = config.special.get(SECTION, {})
    added = words(section.get(_ADDED, ""))
    return {key: value for key, value in _inputs({**values, **section}).items() if key not in added}


def note(config: GuestConfig, before: Mapping[str, str]) -> None:
    """Record a change of the settings from `before`."""
    if origin_of(before) is Origin.QUIRE and not is_settled(before):
        return  # for `note_disc`, the section of such a VM means that an earlier release has started it
    old, new = on_drive(config, before), _inputs(config.main)
    section = {key: value for key, value in old.items() if new.get(key) != value}
    if added := sorted(new.keys() - old.keys()):
        section[_ADDED] = ",".join(added)
    if section and drive_of(config.main):
        config.special[SECTION] = section
    else:
        config.special.pop(SECTION, None)


def rows(config: GuestConfig) -> list[dict[str, str | int]]:
    """Each setting as the drive has it (`value`), and its next value if that differs. NICs only if they differ."""
    old, new = on_drive(config, config.main), _inputs(with_pending(config.main, config.pending))
    found: list[dict[str, str | int]] = []
    for key in sorted(old.keys() | new.keys()):
        row: dict[str, str | int] = {"key": key}
        if key in old:
            row["value"] = old[key]
        if key not in new:
            row["delete"] = 1
        elif new[key] != old.get(key):
            row["pending"] = new[key]
        if is_for_it(key) or old.get(key) != config.main.get(key):
            found.append(row)
    return found


def _inputs(values: Mapping[str, str]) -> dict[str, str]:
    return {key: value for key, value in values.items() if is_for_it(key) or series_name(key) == "net"}
