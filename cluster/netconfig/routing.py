"""IP forwarding and ARP settings, for guests whose addresses are routed through the host.

The network managers have no common setting for them, so they are kept in a file of sysctl.d(5). systemd applies it at
boot, and udev when an interface appears.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import re
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import msgspec
from msgspec.structs import replace

from cluster import codec
from cluster.errors import InvalidInput, Unavailable
from cluster.message import Message
from cluster.netconfig import topology
from cluster.netconfig.file_io import read, write
from cluster.netconfig.kernel import State
from cluster.netconfig.manager import Files
from cluster.network.host.model import Change, Interface, Layout
from cluster.network.host.topology import held, is_portless_bridge

PATH, PROC = Path("/etc/sysctl.d/90-quire-routing.conf"), Path("/proc/sys")
APPEAR_TRIES, APPEAR_PAUSE_S = 300, 0.1
_HEADER = b"# Written by Quire, from the settings forwarding and proxy-arp of the host's interfaces.\n"
_LINE = re.compile(rb"-(net/ipv[46]/conf/[!-.0-~]+/(?:forwarding|proxy_arp|accept_ra|arp_ignore)) = ([12])\s*")
_ASSIGNMENT = re.compile(r"^[ \t]*-?(net[./][^\s=]+)[ \t]*=[ \t]*(\S+)", re.MULTILINE)
_RECORD = "sysctls.json"

log = logging.getLogger(__name__)


def overlaid(layout: Layout) -> dict[str, Interface]:
    stored = _stored()
    return {
        name: replace(each, forwarding=_key(4, name) in stored, proxy_arp=_key(4, name, "proxy_arp") in stored)
        for name, each in layout.items()
    }


def files(change: Change, state: State) -> Files:
    """The administrator's own lines stay. Raises InvalidInput if another file would undo a new setting."""
    if (wanted := _settings(change, state)) == (stored := _stored()):
        return {}
    for key, (path, line, value) in _overrides().items():
        if key not in stored and wanted.get(key, value) != value:
            raise InvalidInput(
                Message(
                    "`{line}` in {path} would undo this change at the next boot. Remove that line first.",
                    line=line,
                    path=path,
                )
            )
    others = [line + b"\n" for line in (read(PATH) or _HEADER).splitlines() if not _LINE.fullmatch(line)]
    lines = [*others, *(f"-{key} = {value}\n".encode() for key, value in wanted.items())]
    return {PATH: None if lines == [_HEADER] else b"".join(lines)}


@contextlib.asynccontextmanager
async def activating(change: Change, state: State, scratch: Path) -> AsyncIterator[None]:
    """Wraps the manager's activation. Forwarding ends only on routed bridges: a program may rely on it."""
    old, new = _settings(Change(change.before, change.before), state), _settings(change, state)
    deleted = change.before.keys() - change.after.keys()
    # A rollback recreates these with the host's default. NAT networks enable their own forwarding again.
    lost = [_key(4, name) for name in deleted if _value(_key(4, name)) == "0"]
    if (guards := _arp_guards(change, state)) or old or lost:
        _record(scratch, *guards, *old, *lost)
        _apply(guards)  # the manager may probe for address conflicts at once
    yield
    if old == new:
        return
    for name in (name for name in change.names if name in change.after and change.after[name].autostart):
        for _ in range(APPEAR_TRIES):  # systemd-networkd creates interfaces in the background
            if _value(_key(4, name)):
                break
            await asyncio.sleep(APPEAR_PAUSE_S)
    # Docker and NAT networks receive their replies on the uplinks.
    kept = (name for name, each in change.after.items() if _key(4, "all") in new or not is_portless_bridge(each))
    needed = {*new, *(_key(4, name) for name in ("all", *kept))}
    ended = {key: "0" for key in old if key not in needed and key.startswith("net/ipv4")}
    overwritten = (key for version in (4, 6) if _key(version, "all") in new for key in _forwarding_keys(version))
    _record(scratch, *overwritten, *ended, *new)
    _apply(new | ended)


def deactivate(scratch: Path) -> None:
    for key, value in _recorded(scratch).items():
        if _value(key) != value:  # enabling IPv6 forwarding again would delete the advertised routes
            _write(key, value)


@contextlib.contextmanager
def following_file() -> Iterator[None]:
    """Wraps a replacement of the files that the host has booted with, and updates the running values.

    Forwarding stays on, because a program may rely on it by now, unless it can cost the host its advertised routes."""
    old = _stored()
    yield
    if (new := _stored()) == old:
        return
    removed = old.keys() - new.keys()
    ended = {key: "0" for key in removed if key.endswith(("/proxy_arp", "/arp_ignore"))}
    if _key(6, "all") in removed and any(key.endswith("/accept_ra") for key in removed):
        ended[_key(6, "all")] = "0"
    try:
        overrides = _overrides()
        _apply({key: value for key, value in (new | ended).items() if key not in overrides})
    except Unavailable as error:  # the interfaces must still be restored
        log.error("%s", error)


def restore(change: Change, state: State) -> None:
    """For a host without a network manager, whose settings the daemon applies."""
    _apply(_settings(change, state))


def _settings(change: Change, state: State) -> dict[str, str]:
    """Replies arrive on other interfaces, so forwarding is enabled for the whole host."""
    routers, found = [each for _, each in sorted(change.after.items()) if each.forwarding], {}
    if any(each.ipv6.addresses for each in routers):
        # A router ignores advertisements, and would lose its addresses and routes, unless accept_ra is 2.
        learning = {each.get("dev", "") for each in state.routes["inet6"] if each.get("protocol") == "ra"}
        learning |= {name for name, each in change.before.items() if each.ipv6.leased}
        stored = _stored()
        for name in change.before:
            key = _key(6, name, "accept_ra")
            if key in stored or (name in learning and _value(key) != "0"):
                found[_key(6, topology.successor(change, name), "accept_ra")] = "2"
        found[_key(6, "all")] = "1"
    if any(each.ipv4.method != "manual" for each in routers):
        found[_key(4, "all")] = "1"
    found |= {_key(4, each.name): "1" for each in routers} | _arp_guards(change, state)
    return found | {_key(4, name, "proxy_arp"): "1" for name, each in sorted(change.after.items()) if each.proxy_arp}


def _arp_guards(change: Change, state: State) -> dict[str, str]:
    """Keeps other NICs from answering for a routed bridge, which the uplink would take for an address conflict.

    A routed bridge that the administrator has set up by hand is left alone."""
    after, shared = change.after, _shared_addresses(change.after)
    is_managed = any(each.forwarding for each in after.values()) or any("/arp_ignore" in key for key in _stored())
    if not is_managed and shared <= _shared_addresses(change.before):
        return {}

    def needs_guard(each: Interface) -> bool:
        # With arp_ignore, the kernel would no longer answer for an address that has a peer.
        has_peer = any("address" in one for one in state.addresses(each.addresses_from or each.name, "inet"))
        is_exposed = each.type != "unknown" and not (is_portless_bridge(each) or topology.master(after, each.name))
        return is_exposed and not has_peer and bool(shared - _ipv4_addresses(each))

    keys = (_key(4, name, "arp_ignore") for name, each in sorted(after.items()) if needs_guard(each))
    return {key: "1" for key in keys if _value(key) not in ("2", "8")}  # these values are stricter


def _shared_addresses(layout: Layout) -> set[str]:
    """Those that a routed bridge borrows from an uplink."""
    bridges = {one for each in layout.values() if is_portless_bridge(each) for one in _ipv4_addresses(each)}
    return bridges & {one for each in layout.values() if not is_portless_bridge(each) for one in _ipv4_addresses(each)}


def _ipv4_addresses(interface: Interface) -> set[str]:
    return {str(each.ip) for each in held(interface) if each.version == 4}


def _record(scratch: Path, *keys: str) -> None:
    values = {key: value for key in keys if (value := _value(key))}
    write(scratch / _RECORD, codec.to_json(values | _recorded(scratch)), 0o600)


def _recorded(scratch: Path) -> dict[str, str]:
    return msgspec.json.decode(read(scratch / _RECORD) or b"{}", type=dict[str, str])


def _stored() -> dict[str, str]:
    found = map(_LINE.fullmatch, (read(PATH) or b"").splitlines())
    return {each[1].decode(): each[2].decode() for each in found if each}


def _overrides() -> dict[str, tuple[Path, str, str]]:
    """The file, line and value of each setting that the administrator's files apply after Quire's."""
    found = {}
    for path in sorted(each for each in PATH.parent.glob("*.conf") if each.name > PATH.name and each.is_file()):
        for match in _ASSIGNMENT.finditer((read(path) or b"").decode("utf-8-sig", "replace")):
            key = match[1].translate(str.maketrans("./", "/.")) if match[1].startswith("net.") else match[1]
            found[_key(4, "all") if key == "net/ipv4/ip_forward" else key] = (path, match[0].strip(), match[2])
    return found


def _key(version: int, name: str, setting: str = "forwarding") -> str:
    return f"net/ipv{version}/conf/{name}/{setting}"


def _forwarding_keys(version: int) -> list[str]:
    """Writing `all` overwrites the others, so it is restored first."""
    interfaces = (str(path.relative_to(PROC)) for path in PROC.glob(_key(version, "*")))
    return [_key(version, "all"), _key(version, "all", "accept_redirects"), *interfaces]


def _value(key: str) -> str:
    return (read(PROC / key) or b"").decode().strip()


def _apply(settings: dict[str, str]) -> None:
    for key, value in settings.items():
        # NAT networks enable IPv6 forwarding without its default, and restrict it until somebody else sets that.
        is_partial = (key, value) == (_key(6, "all"), "1") and _value(_key(6, "default")) == "0"
        if is_partial or _value(key) != value:
            _write(key, value)


def _write(key: str, value: str) -> None:
    try:
        with contextlib.suppress(FileNotFoundError):  # the interface is gone, or not started
            (PROC / key).write_text(value)
    except OSError as error:
        raise Unavailable(Message("Cannot write {path}: {reason}.", path=PROC / key, reason=error.strerror)) from None
