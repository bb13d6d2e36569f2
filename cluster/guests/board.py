"""A VM's mainboard options: SMBIOS strings, clock, IOMMU, sleep states, RNG and watchdog, and their XML. Pure."""

from __future__ import annotations

import base64
import calendar
import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from xml.etree import ElementTree as ET

from cluster.guests.cpu import BEFORE_VISTA
from cluster.guests.elements import add, add_address, add_arguments
from cluster.guests.machine_type import WINDOWS, is_at_least, needs_native_hotplug
from cluster.guests.properties import is_true, parse_properties
from cluster.guests.slots import Slot, slot_of
from cluster.guests.values import NUMBER, Warn, optional

_SMBIOS = ("manufacturer", "product", "version", "serial", "sku", "family")
_SLEEP_STATES = {"enable-s3": "suspend-to-mem", "enable-s4": "suspend-to-disk"}
_DATE = re.compile(r"([0-9]{4})-(0?[1-9]|1[0-2])-([0-9]{1,2})(?:T([01]?[0-9]|2[0-3]):([0-5]?[0-9]):([0-5]?[0-9]))?")
# Any other source would let the guest read that file of the host.
_RNG_SOURCES = "/dev/urandom|/dev/random|/dev/hwrng"


@dataclass(frozen=True, slots=True)
class Rng:
    """At most `max_bytes` in each period; 0 is unlimited."""

    source: str
    max_bytes: int
    period_ms: int
    slot: Slot | None = None


@dataclass(frozen=True, slots=True)
class Watchdog:
    model: str
    action: str
    slot: Slot | None


@dataclass(frozen=True, slots=True)
class Clock:
    """`start_s` is the Unix time at which the clock starts. With `catch_up`, missed RTC ticks are delivered later."""

    local: bool
    start_s: int | None
    catch_up: bool
    hyperv: bool
    hpet: bool
    discard_pit_ticks: bool


@dataclass(frozen=True, slots=True)
class Board:
    smbios: Mapping[str, str]
    clock: Clock
    iommu: str
    iommu_bits: str
    sleep_states: Mapping[str, bool]
    rng: Rng | None
    watchdog: Watchdog | None
    iommu_slot: Slot | None = None
    native_hotplug: bool = False


def describe_board(values: Mapping[str, str], q35: bool, warn: Warn, *, hyperv: bool) -> Board:
    machine = parse_properties(values.get("machine", ""), "type")
    iommu = optional(machine, "viommu", "intel|virtio", warn, "machine")
    if iommu and not q35:
        warn("machine: viommu is ignored because it needs the machine type q35.")
        iommu = ""
    if "aw-bits" in machine and iommu != "intel":
        warn("machine: aw-bits is ignored because it needs viommu=intel.")
    is_windows = values.get("ostype") in WINDOWS
    return Board(
        smbios=_smbios(values.get("smbios1", ""), warn),
        clock=Clock(
            local=is_true(values.get("localtime"), is_windows),
            start_s=_start_s(values.get("startdate", "now"), warn),
            catch_up=is_true(values.get("tdf"), is_windows and is_true(values.get("acpi"), True)),
            hyperv=hyperv,
            hpet=not (q35 or is_windows),
            discard_pit_ticks=is_windows and values["ostype"] not in BEFORE_VISTA,
        ),
        iommu=iommu,
        iommu_bits=optional(machine, "aw-bits", "39|48", warn, "machine") if iommu == "intel" else "",
        sleep_states={state: is_true(machine[name]) for name, state in _SLEEP_STATES.items() if name in machine},
        rng=_rng(values["rng0"], warn) if "rng0" in values else None,
        watchdog=_watchdog(values["watchdog"], q35, warn) if "watchdog" in values else None,
    )


def standard_board(board: Board, values: Mapping[str, str], q35: bool, qemu: str) -> Board:
    """The board in the standard layout, where some defaults depend on the machine version."""
    no_sleep = dict.fromkeys(_SLEEP_STATES.values(), False) if is_at_least(values, qemu, (9, 2), 1) else {}
    is_new_linux = values.get("ostype") == "l26" and is_at_least(values, qemu, (10, 1))
    return replace(
        board,
        clock=replace(board.clock, hpet=not (is_new_linux or values.get("ostype") in WINDOWS)),
        sleep_states={**no_sleep, **board.sleep_states},
        rng=board.rng and replace(board.rng, slot=slot_of("rng0", q35)),
        iommu_slot=Slot(0, 2),
        native_hotplug=needs_native_hotplug(values),
    )


def _watchdog(value: str, q35: bool, warn: Warn) -> Watchdog:
    given = parse_properties(value, "model")
    model = optional(given, "model", "i6300esb|ib700", warn, "watchdog") or "i6300esb"
    action = optional(given, "action", "reset|shutdown|poweroff|pause|debug|none", warn, "watchdog")
    return Watchdog(model, action, slot_of("watchdog", q35) if model == "i6300esb" else None)


def _smbios(value: str, warn: Warn) -> dict[str, str]:
    given = parse_properties(value)
    fields = {name: given[name] for name in _SMBIOS if name in given}
    if not is_true(given.get("base64")):
        return fields
    decoded = {}
    for name, text in fields.items():
        try:
            decoded[name] = base64.b64decode(text + "=" * (-len(text) % 4), validate=True).decode(errors="replace")
        except ValueError:
            warn(f"smbios1: {name} is not valid base64 and is ignored.")
    return decoded


def _start_s(text: str, warn: Warn) -> int | None:
    if text == "now":
        return None
    if match := _DATE.fullmatch(text):
        year, month, day, hour, minute, second = (int(part or 0) for part in match.groups())
        if year >= 1970 and 1 <= day <= calendar.monthrange(year, month)[1]:
            return calendar.timegm((year, month, day, hour, minute, second))
    warn(f"startdate: {text} is ignored because it is not a date from 1970 on, such as 2006-06-17T16:01:21.")
    return None


def _rng(value: str, warn: Warn) -> Rng:
    given = parse_properties(value, "source")
    return Rng(
        source=optional(given, "source", _RNG_SOURCES, warn, "rng0") or "/dev/urandom",
        max_bytes=int(optional(given, "max_bytes", NUMBER, warn, "rng0") or 1024),
        period_ms=int(optional(given, "period", "[1-9][0-9]{0,8}", warn, "rng0") or 1000),
    )


def add_board(domain: ET.Element, board: Board) -> None:
    """Complete a domain that already has its `os`, `features` and `devices` elements."""
    os, features, devices = (next(domain.iterfind(tag)) for tag in ("os", "features", "devices"))
    if board.smbios:
        add(os, "smbios", mode="sysinfo")
        system = add(add(domain, "sysinfo", type="smbios"), "system")
        for name, text in board.smbios.items():
            add(system, "entry", text, name=name)
    _add_clock(domain, board.clock)
    if board.sleep_states:
        power = add(domain, "pm")
        for state, is_enabled in board.sleep_states.items():
            add(power, state, enabled="yes" if is_enabled else "no")
    if board.iommu == "intel":
        add(features, "ioapic", driver="qemu")  # required for interrupt remapping
        bits = {"aw_bits": board.iommu_bits} if board.iommu_bits else {}
        add(add(devices, "iommu", model="intel"), "driver", intremap="on", caching_mode="on", **bits)
    elif board.iommu:
        add_address(add(devices, "iommu", model=board.iommu), board.iommu_slot)
    if board.rng is not None:
        rng = add(devices, "rng", model="virtio")
        if board.rng.max_bytes:
            add(rng, "rate", bytes=str(board.rng.max_bytes), period=str(board.rng.period_ms))
        add(rng, "backend", board.rng.source, model="random")
        add_address(rng, board.rng.slot)
    if board.watchdog is not None:
        add_address(add(devices, "watchdog", model=board.watchdog.model), board.watchdog.slot)
        if board.watchdog.action:  # libvirt 9.1 adds the watchdog of q35, and refuses two with different actions
            add_arguments(domain, "-action", f"watchdog={board.watchdog.action}")
    if board.native_hotplug:
        add_arguments(domain, "-global", "ICH9-LPC.acpi-pci-hotplug-with-bridge-support=off")


def _add_clock(domain: ET.Element, clock: Clock) -> None:
    if clock.start_s is None:
        element = add(domain, "clock", offset="localtime" if clock.local else "utc")
    else:
        element = add(domain, "clock", offset="absolute", start=str(clock.start_s))
    if clock.catch_up:
        add(element, "timer", name="rtc", tickpolicy="catchup")
    if clock.discard_pit_ticks:
        add(element, "timer", name="pit", tickpolicy="discard")
    if clock.hyperv:
        add(element, "timer", name="hypervclock", present="yes")
    if not clock.hpet:
        add(element, "timer", name="hpet", present="no")
