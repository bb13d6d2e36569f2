"""The schema of guest settings: every config key and option, its format and default, and whether Quire applies it.

The daemon, the API, the command line and docs/reference/guest-settings.md all use it. Pure.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import cache

from cluster.formats.bounds import ERRORS_MAX
from cluster.guests.keys import Kind, series_of
from cluster.guests.schema import common, container, vm, vm_cpu, vm_devices, vm_drives
from cluster.guests.schema.formats import Choice, ListOf, Type, suggestion
from cluster.guests.schema.setting import Options, Setting, Support
from cluster.guests.schema.vm_cpu import CpuModel
from cluster.guests.schema.vm_devices import NIC
from cluster.message import Message, joined

__all__ = [
    "NIC",
    "WARNINGS_MAX",
    "Choice",
    "CpuModel",
    "ListOf",
    "Options",
    "Setting",
    "Support",
    "Type",
    "declared",
    "find",
    "public",
    "unknown_key",
    "warnings",
]

_TABLES: dict[Kind, tuple[Mapping[str, Setting], ...]] = {
    Kind.MACHINE: (
        common.SETTINGS,
        vm.SETTINGS,
        vm_cpu.SETTINGS,
        {"numa": vm_cpu.NUMA_NODE},  # numa0 to numa7, beside the flag of the same name
        vm_drives.SETTINGS,
        vm_devices.SETTINGS,
        vm.CLOUD_INIT,
    ),
    Kind.CONTAINER: (common.SETTINGS, container.SETTINGS),
}
WARNINGS_MAX = 50
_HINTS = {"ram": "memory", "cpus": "cores", "notes": "description", "hostname": "name", "name": "hostname"}


def declared(kind: Kind) -> Iterator[tuple[str, Setting]]:
    """Each setting once. A numbered key appears without its number."""
    return (entry for table in _TABLES[kind] for entry in table.items())


@cache
def _by_key(kind: Kind) -> dict[str, Setting]:
    return {f"{name}{number}": setting for name, setting in declared(kind) for number in range(setting.count) or ("",)}


def find(kind: Kind, key: str) -> Setting | None:
    return _by_key(kind).get(key)


def public(kind: Kind) -> dict[str, Setting]:
    """By key, the settings that users set."""
    return {key: setting for key, setting in _by_key(kind).items() if setting.support is not Support.INTERNAL}


def unknown_key(kind: Kind, key: str, *, with_hint: bool = True) -> str:
    """Why a key is refused. Continues a sentence that starts with the key. Finding a hint takes milliseconds."""
    is_vm = kind is Kind.MACHINE
    reason = Message("is not a setting of a VM") if is_vm else Message("is not a setting of a container")
    if (series := series_of(key)) and (first := find(kind, f"{series[0]}0")):
        return joined([reason, Message("(the last one is {key})", key=f"{series[0]}{first.count - 1}")])
    return joined([reason, suggestion(_HINTS.get(key, key), public(kind))]) if with_hint else reason


def warnings(kind: Kind, values: Mapping[str, str]) -> list[str]:
    """One sentence for each key or option that is unknown, invalid or not applied, up to a limit."""
    found: list[str] = []
    for key in sorted(values):
        found += _warnings(kind, key, values[key], with_hint=len(found) < ERRORS_MAX)
        if len(found) > WARNINGS_MAX:
            return [*found[:WARNINGS_MAX], Message("Further warnings are not shown.")]
    return found


def _warnings(kind: Kind, key: str, text: str, with_hint: bool) -> Iterator[str]:
    setting = find(kind, key)
    if setting is None:
        yield Message("{key} {reason} and has no effect.", key=key, reason=unknown_key(kind, key, with_hint=with_hint))
    elif key == "cdrom":  # earlier releases stored the shorthand instead of expanding it
        yield "cdrom has no effect in a config file. Delete it and set it again to attach the image as ide2."
    else:
        value, problems = setting.read(text)
        yield from (Message("Invalid {key}: {reason}.", key=key, reason=problem.reason) for problem in problems)
        for phrase in setting.unsupported(value):
            yield (
                Message("{key}: {phrase} is not supported.", key=key, phrase=phrase)
                if phrase
                else Message("{key} is not supported and has no effect.", key=key)
            )
