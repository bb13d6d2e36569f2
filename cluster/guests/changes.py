"""Applies a change of settings to a config: at once, or pending until the next start. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace

from cluster.errors import Conflict, InvalidInput
from cluster.guests import boot_order, cloud_init, cloud_init_changes, cloud_init_origin, nics, snapshots
from cluster.guests.config import GuestConfig, Values
from cluster.guests.keys import Kind, is_drive, series_of
from cluster.guests.pending import pending_deletions, set_deletions
from cluster.guests.properties import parse_properties
from cluster.message import Message

# What the machine does not see, and what it can be told at any time.
_AT_ONCE = {
    Kind.MACHINE: frozenset(
        [
            "description",
            "hookscript",
            "lock",
            "migrate_downtime",
            "migrate_speed",
            "onboot",
            "protection",
            "shares",
            "startup",
            "tags",
            "vmstatestorage",
        ]
    ),
    Kind.CONTAINER: frozenset(
        ["description", "hookscript", "lock", "onboot", "protection", "startup", "tags", "cmode"]
    ),
}
_PLUGGED = {"network": ("net",), "disk": ("scsi", "virtio"), "usb": ("usb",)}
LIMITS = frozenset({"cores", "cpulimit", "cpuunits", "memory", "swap"})  # which a running container takes
_CONTAINER_PORT = frozenset({"bridge", "firewall", "link_down", "mtu", "rate", "tag", "trunks", "type"})
_HOTPLUG = "network,disk,usb"


@dataclass(slots=True)
class Plan:
    """`live` has the old and the new value (None if absent) of each key to hotplug. `pending` keys wait for a start."""

    live: dict[str, tuple[str | None, str | None]] = field(default_factory=dict)
    pending: list[str] = field(default_factory=list)


def change(
    config: GuestConfig, given: Mapping[str, str], delete: Iterable[str] = (), revert: Iterable[str] = (),
    running: bool = False,
) -> Plan:  # fmt: skip
    """Changes `config` in place. `live` keys are stored as applied: call `postpone` for any that fails."""
    wanted: dict[str, str | None] = {**dict.fromkeys(delete), **given}
    both = set(given) & set(delete)
    if both:
        raise InvalidInput("A setting cannot be set and deleted.", fields=dict.fromkeys(both, "is in both lists"))
    if running and given.get("template") == "1":
        raise Conflict(Message("A running guest cannot be converted to a template. Shut it down first."))
    _forget_derived_boot_order(config)
    former = dict(config.main)
    on_drive = cloud_init_changes.on_drive(config, former)
    for key in revert:
        _forget(config, key)
        if cloud_init.is_for_it(key) and key != "name":
            wanted.setdefault(key, on_drive.get(key))
    plan, citype = Plan(), config.main.get("citype")
    cd_drives = [key for key in sorted(given) if key not in config.main and _is_cd_drive(key, given[key])]
    for key, value in wanted.items():
        before = config.main.get(key)
        _forget(config, key)
        if before == value:
            continue
        if not running or _applies_at_once(config, key) or _is_unseen(key, before, value):
            _put(config.main, key, value)
        elif _is_live(config, key, before, value):
            plan.live[key] = (before, value)
            _put(config.main, key, value)
        else:
            _postpone(config, key, value)
            plan.pending.append(key)
    cloud_init_origin.follow_format(config.main, citype)
    if running or cloud_init.SECTION in config.special:
        cloud_init_changes.note(config, former)
    _prune_boot_order(config, {key for key, value in wanted.items() if value is None}, running)
    if "boot" not in wanted:
        _extend_boot_order(config, cd_drives, running)
    return plan


def cancel_deletion(config: GuestConfig, key: str) -> None:
    """For an operation that puts another disk under `key`: the deletion was requested for the former one."""
    if key in pending_deletions(config.pending):
        change(config, {}, revert=[key])


def postpone(config: GuestConfig, plan: Plan, key: str) -> None:
    """Make a key pending after its hotplug has failed."""
    (before, value), former = plan.live.pop(key), dict(config.main)
    _put(config.main, key, before)
    cloud_init_changes.note(config, former)
    _postpone(config, key, value)
    keep_disks(config.copy(), config)  # a disk that is back in its place is unused no more
    plan.pending.append(key)


def apply_pending(config: GuestConfig, is_meant: Callable[[str], bool] = lambda key: True) -> None:
    """Apply all pending changes, or only the selected keys."""
    before = config.copy()
    _merge_pending(config, is_meant)
    if cloud_init.SECTION in config.special:
        cloud_init_changes.note(config, before.main)
    keep_disks(before, config)


def next_start(config: GuestConfig) -> GuestConfig:
    """The settings that the guest will boot with. A failover boots a hibernated VM too."""
    result = replace(config, main=dict(config.main), pending=dict(config.pending), snapshots={})
    _merge_pending(result, lambda key: True)
    return result


def _merge_pending(config: GuestConfig, is_meant: Callable[[str], bool]) -> None:
    gone, citype = pending_deletions(config.pending), config.main.get("citype")
    set_deletions(config.pending, [key for key in gone if not is_meant(key)])
    for key in filter(is_meant, gone):
        config.main.pop(key, None)
    for key in [key for key in config.pending if key != "delete" and is_meant(key)]:
        config.main[key] = config.pending.pop(key)
    cloud_init_origin.follow_format(config.main, citype)
    boot_order.remove(config.main, set(filter(is_meant, gone)))


def keep_disks(before: GuestConfig, config: GuestConfig) -> None:
    """Keep a detached disk as an unused one, unless another key now has it."""
    there = {volume for values in (config.main, config.pending) for _, volume in snapshots.volumes(config, values)}
    for key in [key for key, value in config.main.items() if key.startswith("unused") and value in there]:
        del config.main[key]  # deleting it would delete a disk in use
    waiting = set(pending_deletions(config.pending))
    for key, volume in (*snapshots.volumes(before, before.main), *snapshots.volumes(before, before.pending)):
        if volume not in there and key not in waiting and volume not in config.main.values():
            config.main[snapshots.free_unused(config.main)] = volume


def check_protected(config: GuestConfig, action: str) -> None:
    if config.main.get("protection") == "1":
        raise Conflict(Message("can't {action} - protection mode enabled", action=action))


def check_removable(config: GuestConfig, name: str) -> None:
    check_protected(config, Message("remove {name}", name=name))


def _prune_boot_order(config: GuestConfig, deleted: set[str], running: bool) -> None:
    """Remove deleted devices from the boot order. A running VM keeps its order until the next start."""
    waiting = set(pending_deletions(config.pending))
    if not running:
        boot_order.remove(config.main, deleted)
    boot = config.pending.get("boot", config.main.get("boot", ""))
    if "boot" not in waiting and (pruned := boot_order.without(boot, deleted | waiting)) != boot:
        config.pending["boot"] = pruned


def _is_cd_drive(key: str, value: str) -> bool:
    options = parse_properties(value, "file") if is_drive(key) else {}
    return options.get("media") == "cdrom" and not cloud_init.is_disc(options.get("file", ""))


def _extend_boot_order(config: GuestConfig, keys: list[str], running: bool) -> None:
    """A VM can boot from a new CD drive, as in Proxmox VE."""
    section = config.pending if "boot" in config.pending else config.main
    if "boot" not in section or "boot" in pending_deletions(config.pending):
        return
    if (extended := boot_order.appended(section["boot"], keys)) != section["boot"]:
        (config.pending if running else section)["boot"] = extended


def _forget_derived_boot_order(config: GuestConfig) -> None:
    """Drop a pending order that only reflects pending deletions, so that reverting one restores the device's place."""
    waiting = pending_deletions(config.pending)
    if config.pending.get("boot") == boot_order.without(config.main.get("boot", ""), waiting):
        del config.pending["boot"]


def _applies_at_once(config: GuestConfig, key: str) -> bool:
    """Cloud-init settings reach the VM with its next drive. A legacy VM cannot return to its former `citype`."""
    if config.kind is Kind.MACHINE and cloud_init.is_for_it(key):
        return key != "citype" or cloud_init_origin.origin_of(config.main) is not cloud_init_origin.Origin.LEGACY
    return key in _AT_ONCE[config.kind]


def _is_unseen(key: str, before: str | None, value: str | None) -> bool:
    """An unused disk; a NIC that differs only in whether its node filters it; or the floor of an existing balloon."""
    if key == "balloon":
        return (before == "0") == (value == "0")
    differing = set((before or "").split(",")) ^ set((value or "").split(","))
    return key.startswith("unused") or (key.startswith("net") and all(one.startswith("firewall=") for one in differing))


def _is_live(config: GuestConfig, key: str, before: str | None, value: str | None) -> bool:
    if config.kind is Kind.CONTAINER:
        return key in LIMITS or (key.startswith("net") and _differs_outside_container(before, value))
    if is_drive(key) and before is not None and value is not None:
        return "media=cdrom" in before and "media=cdrom" in value  # another disc in the drive
    if key.startswith("net") and before is not None and value is not None and nics.updates_in_place(before, value):
        return True
    return allows_hotplug(config.main, key)


def _differs_outside_container(before: str | None, value: str | None) -> bool:
    """Names and addresses are written into the container's files at its start."""
    if before is None or value is None:
        return False
    old, new = parse_properties(before), parse_properties(value)
    return all(old.get(name) == new.get(name) for name in {*old, *new} - _CONTAINER_PORT)


def allows_hotplug(values: Values, key: str) -> bool:
    series, features = series_of(key), values.get("hotplug", _HOTPLUG)
    features = _HOTPLUG if features == "1" else features
    return series is not None and any(series[0] in _PLUGGED.get(feature, ()) for feature in features.split(","))


def _postpone(config: GuestConfig, key: str, value: str | None) -> None:
    if value is None:
        set_deletions(config.pending, sorted({*pending_deletions(config.pending), key}))
    else:
        config.pending[key] = value


def _forget(config: GuestConfig, key: str) -> None:
    config.pending.pop(key, None)
    set_deletions(config.pending, [name for name in pending_deletions(config.pending) if name != key])


def _put(values: Values, key: str, value: str | None) -> None:
    if value is None:
        values.pop(key, None)
    else:
        values[key] = value
