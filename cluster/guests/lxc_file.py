"""What LXC is told of a container, made anew at every start: lxc.container.conf(5). Pure."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from cluster.guests.config import GuestConfig, Values
from cluster.guests.container import MEMORY_MIB, SWAP_MIB, mount_point_of, series
from cluster.guests.id_maps import id_map
from cluster.guests.keys import Kind
from cluster.guests.properties import Properties, is_true, parse_properties
from cluster.guests.vlans import bridge_of

START_LOG = "quire-start.log"  # beside the LXC config
MARK = "# Written by Quire at every start. Change the guest's settings, not this file."
PERIOD_US, PROCESSES_MAX = 100_000, 32_768
LXCFS = "/var/lib/lxcfs"
NIC_HOOK = "quire-nics.sh"  # connects the NICs to their bridges
_ARCHITECTURES = {"arm64": "aarch64", "armhf": "arm"}

Lines = Iterator[tuple[str, object]]


@dataclass(frozen=True, slots=True)
class Surroundings:
    """Below `folder` each volume and device has its key as its name. `unified`: cgroup v2. `sets_addresses`: the
    system inside has something that does. `devices` are their kinds and numbers by key, like `c 10:200`.
    `lxcfs` lists the paths in /proc and /sys that lxcfs replaces, without the leading slash."""

    folder: str
    unified: bool
    counts_swap: bool
    apparmor: bool
    sets_addresses: bool
    devices: dict[str, str]
    lxcfs: tuple[str, ...] = ()


def lxc_file(guest_id: int, config: GuestConfig, host: Surroundings) -> str:
    values, cgroup = config.main, "lxc.cgroup2" if host.unified else "lxc.cgroup"
    lines = [*_walls(config, host), *_system(guest_id, values), *_environment(values, host)]
    lines += _mounts(values, host.folder)
    lines += [(f"{cgroup}.{file}", text) for file, text in limits(values, host.unified, host.counts_swap).items()]
    if not id_map(config):
        lines += [(f"{cgroup}.devices.allow", f"{numbers} rw") for numbers in host.devices.values()]
    for number, card in series(values, "net").items():
        lines += [(f"lxc.net.{number}.{key}", text) for key, text in _card(guest_id, number, card, host)]
    lines += [("lxc.hook.start-host", f"/bin/sh {host.folder}/{NIC_HOOK}")] if series(values, "net") else []
    lines += [line for line in config.raw.get("", ()) if line[0] != "lxc.idmap"]
    return f"{MARK}\n" + "".join(f"{key} = {text}\n" for key, text in lines)


def nic_table(guest_id: int, values: Values) -> str:
    """The input of NIC_HOOK: for each NIC its port, its bridge or `-`, its MTU and its limit in bytes per second."""
    rows = []
    for number, nic in series(values, "net").items():
        bridge = "" if is_true(nic.get("link_down")) else bridge_of(f"net{number}", nic)
        rate = float(nic.get("rate", 0))
        limit = max(round(rate * (1 << 20)), 1000) if rate else 0
        rows.append(f"{Kind.CONTAINER.device(guest_id, number)} {bridge or '-'} {int(nic.get('mtu', 0))} {limit}\n")
    return "".join(rows)


def limits(values: Values, unified: bool, counts_swap: bool) -> dict[str, str]:
    """By the file of its cgroup."""
    memory, swap = int(values.get("memory", MEMORY_MIB)) << 20, int(values.get("swap", SWAP_MIB)) << 20
    cores = min(filter(None, (float(values.get(key, 0)) for key in ("cores", "cpulimit"))), default=0)
    quota, weight = cores and max(round(cores * PERIOD_US), 1000), min(max(int(values.get("cpuunits", 100)), 1), 10_000)
    found: dict[str, object]
    if unified:
        found = {"memory.max": memory, "cpu.max": f"{quota or 'max'} {PERIOD_US}", "cpu.weight": weight}
        found |= {"memory.swap.max": swap} if counts_swap else {}
    else:
        found = {"memory.limit_in_bytes": memory, "cpu.cfs_quota_us": quota or -1, "cpu.shares": weight * 1024 // 100}
        found |= {"memory.memsw.limit_in_bytes": memory + swap} if counts_swap else {}
    return {file: str(value) for file, value in (found | {"pids.max": PROCESSES_MAX}).items()}


def restricts_mounts(config: GuestConfig) -> bool:
    """Whether the AppArmor profile denies the mounts that systemd needs for credentials and service sandboxes."""
    if "nesting" in (features := parse_properties(config.main.get("features", ""))):
        return not is_true(features["nesting"])
    ranges = id_map(config)
    return not ranges or any(each.kind == "u" and each.outside == 0 for each in ranges)


def _walls(config: GuestConfig, host: Surroundings) -> Lines:
    features, ranges = parse_properties(config.main.get("features", "")), id_map(config)
    yield "lxc.include", "/usr/share/lxc/config/common.conf"
    if ranges:
        yield "lxc.include", "/usr/share/lxc/config/userns.conf"
        yield from (("lxc.idmap", " ".join(map(str, each))) for each in ranges)
        if not is_true(features.get("force_rw_sys")):
            yield "lxc.mount.auto", "sys:mixed"  # systemd waits for udev where /sys can be written
    if host.apparmor:
        yield "lxc.apparmor.profile", "generated"
        if "nesting" not in features and not restricts_mounts(config):
            yield "lxc.apparmor.raw", "mount,"  # the kernel still limits what a user namespace can mount
    if is_true(features.get("nesting")):
        if host.apparmor:
            yield "lxc.apparmor.allow_nesting", 1
        # The kernel mounts these anew only for who sees one that nothing covers.
        yield "lxc.mount.entry", "proc dev/.lxc/proc proc create=dir,optional 0 0"
        yield "lxc.mount.entry", "sys dev/.lxc/sys sysfs create=dir,optional 0 0"
    if is_true(features.get("fuse")):
        yield "lxc.mount.entry", "/dev/fuse dev/fuse none bind,create=file 0 0"


def _system(guest_id: int, values: Values) -> Lines:
    yield "lxc.uts.name", values.get("hostname", f"CT{guest_id}")
    if "arch" in values:
        yield "lxc.arch", _ARCHITECTURES.get(values["arch"], values["arch"])
    yield "lxc.tty.max", values.get("tty", 2)
    if not is_true(values.get("console"), True):
        yield "lxc.console.path", "none"
        yield "lxc.tty.dir", ""  # LXC 5 creates this directory only for the console, and fails without it


def _environment(values: Values, host: Surroundings) -> Lines:
    yield "lxc.environment", "TERM=linux"
    if "entrypoint" not in values and (count := int(values.get("tty", 2))):
        # systemd starts a getty on each of these. LXC 5.0 should set the variable but loses it.
        first = int(is_true(values.get("console"), True))
        yield "lxc.environment", "container_ttys=" + " ".join(f"pts/{first + each}" for each in range(count))
    if values.get("env"):
        # LXC runs mount hooks on the host with these variables, even LD_PRELOAD. So mount lxcfs without its hook.
        yield "lxc.hook.mount", ""
        yield from (("lxc.mount.entry", f"{LXCFS}/{path} {path} none bind,optional 0 0") for path in host.lxcfs)
        yield from (("lxc.environment", each) for each in values["env"].split("\0") if "=" in each)


def _mounts(values: Values, folder: str) -> Lines:
    yield "lxc.rootfs.path", f"dir:{folder}/rootfs"
    if "entrypoint" in values:  # an init system mounts this itself
        yield "lxc.mount.entry", "tmpfs dev/shm tmpfs nosuid,nodev,create=dir 0 0"
    mounts = series(values, "mp", "volume")
    for point, number in sorted((mount_point_of(values[f"mp{number}"]), number) for number in mounts):
        mapped = ",idmap=container" if mounts[number].get("idmap") == "passthrough" else ""
        yield "lxc.mount.entry", f"{folder}/mp{number} {_inside(point)} none bind,create=dir{mapped} 0 0"
    for number, device in series(values, "dev", "path").items():
        yield "lxc.mount.entry", f"{folder}/dev/dev{number} {_inside(device['path'])} none bind,create=file 0 0"


def _inside(path: str) -> str:
    return path.strip("/").replace(" ", r"\040")


def _card(guest_id: int, number: int, card: Properties, host: Surroundings) -> Lines:
    yield "type", "veth"
    yield "veth.pair", Kind.CONTAINER.device(guest_id, number)
    yield "flags", "up"
    yield from ((name, card[name]) for name in ("name", "hwaddr", "mtu") if card.get(name, "0") != "0")
    if not host.sets_addresses or is_true(card.get("host-managed")):
        for family, address, gateway in (("ipv4", "ip", "gw"), ("ipv6", "ip6", "gw6")):
            if "/" in card.get(address, ""):
                yield f"{family}.address", card[address]
                if gateway in card:
                    yield f"{family}.gateway", card[gateway]
