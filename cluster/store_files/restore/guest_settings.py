"""Applies the settings of a guest's earlier config to its current one.

Volumes and snapshots exist outside the store, so the config keeps describing them as they are now.
"""

from __future__ import annotations

from cluster.guests import adoption, boot_order, changes, schema
from cluster.guests.config import GuestConfig
from cluster.guests.drives import volume_in
from cluster.guests.keys import series_name
from cluster.guests.properties import parse_properties
from cluster.guests.schema.setting import Support
from cluster.guests.volume_ids import is_iso
from cluster.message import Message, listed
from cluster.store_files.masks import Secrets
from cluster.store_files.restore.draft import changed_secret

# Operations set these, together with changes to the guest's disks.
_SET_BY_OPERATIONS = ("lock", "template", "unprivileged", "vmgenid")


def restored(
    earlier: GuestConfig, current: GuestConfig, secrets: Secrets, *, is_running: bool
) -> tuple[GuestConfig, list[str]]:
    """The new config, and a sentence for each part that stays as it is."""
    is_converted = (adoption.SECTION in earlier.special) != (adoption.SECTION in current.special)
    if is_converted or earlier.main.get("lock") == "create":
        return current, [Message("The guest was created or converted after this config was written.")]
    wanted, have = changes.next_start(earlier).main, changes.next_start(current).main
    kept = []
    reasons: list[str] = []
    for key in sorted(wanted.keys() | have.keys()):
        old, new = wanted.get(key, ""), have.get(key, "")
        is_internal = _is_internal(current, key)
        has_other_secret = secrets.differ(f"{key}: {old}".encode(), f"{key}: {new}".encode())
        if is_internal or has_other_secret or key in _SET_BY_OPERATIONS or not _may_return(key, old, new):
            wanted.pop(key, None)
            wanted |= {key: new} if key in have else {}
            if has_other_secret:
                reasons.append(changed_secret(key))
            elif old != new and not is_internal and key != "lock":
                kept.append(key)
        elif volume_in(key, old):
            wanted[key] = _with_size(old, new)
    boot_order.remove(wanted, [key for key in kept if key not in wanted])

    result = current.copy()
    given = {key: value for key, value in wanted.items() if have.get(key) != value}
    if given or have.keys() - wanted.keys():
        plan = changes.change(result, given, have.keys() - wanted.keys(), running=is_running)
        for key in list(plan.live):  # a restore writes the store and hotplugs nothing
            changes.postpone(result, plan, key)
    if earlier.raw.get("", []) != current.raw.get("", []):
        result.raw[""] = earlier.raw.get("", [])

    if kept:
        reasons.append(
            Message("These settings depend on the guest's volumes and stay as they are: {keys}.", keys=listed(kept))
        )
    if earlier.snapshots.keys() != current.snapshots.keys():
        reasons.append(Message("The guest keeps its current snapshots."))
    return result, reasons


def _is_internal(config: GuestConfig, key: str) -> bool:
    setting = schema.find(config.kind, key)
    return setting is not None and setting.support is Support.INTERNAL


def _may_return(key: str, old: str, new: str) -> bool:
    """A former volume may be deleted or another guest's, and a newer one would be left without an owner."""
    if series_name(key) == "unused":
        return False
    if volume_in(key, old):
        return volume_in(key, old) == volume_in(key, new)
    return not volume_in(key, new) or is_iso(volume_in(key, new))


def _with_size(old: str, new: str) -> str:
    """The earlier options of a volume that may have grown since."""
    before, now = (parse_properties(each, "file").get("size") for each in (old, new))
    if before == now:
        return old
    options = [each for each in old.split(",") if not each.startswith("size=")]
    return ",".join([*options, f"size={now}"] if now else options)
