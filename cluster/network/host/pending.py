"""Keeps pending changes meaningful while the host's configuration changes underneath them."""

from __future__ import annotations

from typing import Any, TypeVar

from msgspec.structs import asdict, replace

from cluster.network.host import takeover
from cluster.network.host.model import Addressing, Change, Interface, Layout

S = TypeVar("S", Interface, Addressing)


def rebased(pending: Change, host: Layout) -> tuple[Change, list[str]]:
    """The same edits on top of `host`, and the interfaces on which they contradict a change made on the host."""
    after, conflicts = dict(host), []
    for name in sorted({*pending.before, *pending.after}):
        base, wanted, now = (_settings(each.get(name)) for each in (pending.before, pending.after, host))
        if wanted in (base, now):
            continue
        if wanted is None:
            del after[name]
            is_clean = base == now
        elif base is None and now is None:
            after[name], is_clean = wanted, True
        elif base is None or now is None:
            after[name], is_clean = wanted, False
        else:
            after[name], is_clean = _merged(base, wanted, host[name])
        if not is_clean:
            conflicts.append(name)
    return takeover.completed(host, after), conflicts


def extended(previous: Change, edited: Layout) -> Change:
    """The change after one more edit, in the form in which `rebased` returns it."""
    wanted = takeover.with_companions(previous.before, settled(previous.after), edited)
    return rebased(Change(previous.before, wanted), previous.before)[0]


def settled(layout: Layout) -> dict[str, Interface]:
    """The layout that a host has once a change has produced `layout`."""
    return {name: replace(interface, addresses_from="") for name, interface in layout.items()}


def _settings(interface: Interface | None) -> Interface | None:
    """Without the fields that are reported by the host or derived from other fields."""
    if interface is None:
        return None
    return replace(
        interface,
        ipv4=replace(interface.ipv4, leased=()),
        ipv6=replace(interface.ipv6, leased=()),
        ports=tuple(sorted(interface.ports)),
        mac="",
        addresses_from="",
        read_only="",
    )


def _merged(base: S, wanted: S, now: S) -> tuple[S, bool]:
    """A three-way merge by field, and whether it is free of conflicts."""
    changed: dict[str, Any] = {}
    is_clean = True
    for field, new in asdict(wanted).items():
        old, current = getattr(base, field), getattr(now, field)
        if new == old:
            continue
        if isinstance(new, Addressing):
            merged, is_field_clean = _merged(old, new, current)
            changed[field] = merged if merged.method == current.method else replace(merged, leased=())
        else:
            changed[field] = new
            is_field_clean = (tuple(sorted(current)) if field == "ports" else current) in (old, new)
        is_clean &= is_field_clean
    return replace(now, **changed), is_clean
