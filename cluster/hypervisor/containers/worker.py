"""Work on a container's volumes, in a process whose mounts are its own: one act as JSON in, its answer out.

A container is started from here, so its volumes are unmounted when it ends, whether or not the daemon runs.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import stat
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from cluster import message_table
from cluster.errors import QuireError, TaskFailed
from cluster.guests.config import GuestConfig, Values, parse
from cluster.guests.container import mount_point_of, series, volume_of
from cluster.guests.id_maps import IdRange, id_map, on_host
from cluster.guests.keys import Kind
from cluster.guests.lxc_file import LXCFS, MARK, START_LOG, Surroundings, lxc_file, restricts_mounts
from cluster.guests.properties import is_true, parse_properties
from cluster.hypervisor.containers import cgroups, inside, maintenance, nics, templates
from cluster.hypervisor.containers.namespaces import as_its_root, own_mounts
from cluster.message import Message
from cluster.storage import file_systems, memory_folder
from cluster.storage.file_systems import run

SCRATCH = Path("/run/quire-unpacking")
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
NEEDS_NESTING = (
    "systemd services may fail because AppArmor denies their mounts. "
    "Set the feature nesting=1; in a privileged container this weakens the isolation."
)


def start(config: GuestConfig, paths: dict[str, str], folder: str) -> list[str]:
    place, ranges, warnings = Path(folder), id_map(config), []
    if not _text(f"{folder}/config").startswith(MARK) and _text(f"{folder}/config"):
        raise TaskFailed(Message("The LXC container {folder} was not created by Quire. Rename it.", folder=folder))
    memory_folder.follow_disk(place)
    (place / START_LOG).unlink(missing_ok=True)  # a start that fails early must not report the previous log
    _check_bridges(config.main)
    _allow(ranges)
    place.mkdir(parents=True, exist_ok=True)
    own_mounts()
    for key, path in paths.items():
        is_of_host = volume_of(config.main[key]).startswith("/")
        if (os.path.isfile(path) or not is_of_host) and file_systems.can_grow(path):
            try:
                file_systems.grow(path, 0)
            except TaskFailed as error:
                warnings.append(f"{key} keeps its previous size: {error.message}")
        if os.path.isdir(path) and not is_of_host and not is_true(parse_properties(config.main[key]).get("acl"), True):
            warnings.append(f"{key}: acl=0 has no effect. To disable ACLs on a ZFS dataset, set its acltype to off.")
        file_systems.mount(path, place / key, _options(config.main[key]), any_type=is_of_host)
    sets_addresses, unset = _set_up({"hostname": f"CT{place.name}"} | config.main, ranges, place / "rootfs")
    host = Surroundings(
        folder, cgroups.is_unified(), cgroups.counts_swap(),
        _text("/sys/module/apparmor/parameters/enabled").startswith("Y"), sets_addresses,
        _devices(config.main, ranges, place / "dev"), _lxcfs_paths(),
    )  # fmt: skip
    if host.apparmor and _hinders_systemd(config, ranges, place / "rootfs"):
        warnings.append(NEEDS_NESTING)
    nics.install(place, int(place.name), config.main)
    (place / "config").touch(0o600)
    (place / "config").write_text(lxc_file(int(place.name), config, host))
    launch(folder, shlex.split(config.main.get("entrypoint", "")), is_true(config.main.get("debug")))
    return warnings + unset


def launch(folder: str, command: list[str], debug: bool) -> list[str]:
    """From the file that is there."""
    place, log = Path(folder), Path(folder, START_LOG)
    level = "DEBUG" if debug else "INFO"  # `exits.py` needs INFO
    log.unlink(missing_ok=True)
    if int(_text("/proc/self/oom_score_adj")) < 0:
        Path("/proc/self/oom_score_adj").write_text("0")  # the daemon's protection is not for guests
    try:
        run("lxc-start", "-P", str(place.parent), "-n", place.name, "-l", level, "-o", str(log), "--", *command)
    except TaskFailed as error:
        reasons = re.findall(r" ERROR .*?:[0-9]+ - (.*)", _text(str(log)))
        reason = nics.failure(place) or (reasons[0] if reasons else error.message)
        raise TaskFailed(Message("LXC failed to start the container: {reason}", reason=reason)) from None
    return []


def unpack(
    config: GuestConfig, paths: dict[str, str], template: str, password_hash: str, ssh_keys: str, limit_kib_s: int
) -> Values:
    ranges = mount_together(config, paths)
    os.chdir(SCRATCH)
    with open(template, "rb") as file:
        try:
            found: Values = as_its_root(ranges, partial(templates.unpack, file, limit_kib_s))
        except TaskFailed as error:
            is_full = "no space left" in error.message.lower()
            raise (
                TaskFailed(Message("The template does not fit on the root disk. Choose a larger size."))
                if is_full
                else error
            ) from None
    as_its_root(ranges, partial(inside.let_root_in, password_hash, ssh_keys), SCRATCH)
    _renew_identity(ranges)
    found |= {"ostype": as_its_root(ranges, inside.system, SCRATCH), "arch": ARCHITECTURES.get(os.uname().machine, "")}
    os.chdir("/")
    run("umount", "--recursive", str(SCRATCH))
    return {key: value for key, value in found.items() if value}


def renew_identity(config: GuestConfig, paths: dict[str, str]) -> None:
    _renew_identity(mount_together(config, paths))
    run("umount", "--recursive", str(SCRATCH))


def copy_files(source: str, target: str, limit_kib_s: int) -> None:
    """Between a ZFS dataset and another volume. No container writes to either meanwhile."""
    own_mounts()
    SCRATCH.mkdir(exist_ok=True)
    run("mount", "-t", "tmpfs", "-o", "mode=700", "tmpfs", str(SCRATCH))
    if not os.path.isdir(target):
        file_systems.make(target, (0, 0))
    file_systems.mount_again(source, SCRATCH / "from")
    file_systems.mount(target, SCRATCH / "to", ["nodev", "nosuid"])
    exactly = ("-aHAXS", "--numeric-ids", "--one-file-system", "--exclude=/lost+found")
    run("rsync", *exactly, f"--bwlimit={limit_kib_s}", f"{SCRATCH}/from/", f"{SCRATCH}/to/")
    run("sync", "--file-system", str(SCRATCH / "to"))
    run("umount", "--recursive", str(SCRATCH))


def await_release(image: str) -> None:
    file_systems.locked(image, writable=False).close()


def format_image(config: GuestConfig, image: str) -> None:
    file_systems.make(image, (on_host(id_map(config), "u"), on_host(id_map(config), "g")))


def mount_together(config: GuestConfig, paths: dict[str, str]) -> list[IdRange]:
    """Mount points lie only in file systems that are new: there is no link yet that could lead elsewhere."""
    ranges = id_map(config)
    own_mounts()
    file_systems.mount(paths["rootfs"], SCRATCH, ["nodev"])
    for place, key in sorted((mount_point_of(config.main[key]), key) for key in paths if key != "rootfs"):
        as_its_root(ranges, partial(os.makedirs, place, exist_ok=True), SCRATCH)
        file_systems.mount(paths[key], SCRATCH / place.lstrip("/"), ["nodev"])
    return ranges


def _renew_identity(ranges: list[IdRange]) -> None:
    keys = {}
    if as_its_root(ranges, partial(os.path.isfile, "/etc/ssh/sshd_config"), SCRATCH):
        run("mount", "-t", "tmpfs", "tmpfs", "/tmp")
        os.makedirs("/tmp/etc/ssh")
        run("ssh-keygen", "-A", "-f", "/tmp")
        keys = {each.name: each.read_text() for each in Path("/tmp/etc/ssh").iterdir()}
    as_its_root(ranges, partial(inside.renew_identity, keys), SCRATCH)


def _set_up(values: Values, ranges: list[IdRange], root: Path) -> tuple[bool, list[str]]:
    """A container whose disk is full starts all the same."""
    if values.get("ostype") == "unmanaged":
        return "entrypoint" not in values, []
    if values.get("timezone") == "host":
        values = values | {"timezone": os.path.realpath("/etc/localtime").partition("/zoneinfo/")[2]}
    resolver = _text("/run/systemd/resolve/resolv.conf") or _text("/etc/resolv.conf")
    try:
        sets_addresses = as_its_root(ranges, partial(inside.set_up, values, resolver), root)
    except TaskFailed as error:
        return "entrypoint" not in values, [f"The host name and addresses were not written. {error.message}"]
    asking = (
        f"net{number}"
        for number, card in series(values, "net").items()
        if "dhcp" in card.values() and (not sets_addresses or is_true(card.get("host-managed")))
    )
    return sets_addresses, [f"The container has no DHCP client for {key}. Set a static address." for key in asking]


def _hinders_systemd(config: GuestConfig, ranges: list[IdRange], root: Path) -> bool:
    has_own_profile = any(key.startswith("lxc.apparmor.") for key, _ in config.raw.get("", ()))
    if has_own_profile or "entrypoint" in config.main or not restricts_mounts(config):
        return False
    return bool(as_its_root(ranges, inside.boots_systemd, root))


def _lxcfs_paths() -> tuple[str, ...]:
    """The mounts that lxcfs's own hook makes; none if lxcfs is not running."""
    cpus = "sys/devices/system/cpu"
    try:
        files = [f"proc/{name}" for name in sorted(os.listdir(f"{LXCFS}/proc"))]
    except OSError:
        return ()
    is_complete = os.path.exists(f"{LXCFS}/{cpus}/uevent")
    return (*files, cpus if is_complete else f"{cpus}/online")


def _options(value: str) -> list[str]:
    given = parse_properties(value, "volume")
    flags = {"ro": is_true(given.get("ro")), "nodev": True}
    return [*filter(None, given.get("mountoptions", "").split(";")), *(name for name in flags if flags[name])]


def _devices(values: Values, ranges: list[IdRange], folder: Path) -> dict[str, str]:
    found, wanted = {}, series(values, "dev", "path")
    if wanted:
        folder.mkdir(exist_ok=True)
        run("mount", "-t", "tmpfs", "-o", "size=64k,mode=755", "tmpfs", str(folder))
    for number, device in wanted.items():
        real, node = os.stat(device["path"]), folder / f"dev{number}"
        if not real.st_rdev or is_true(device.get("deny-write")):
            raise TaskFailed(
                Message("dev{number} is not a device, or has deny-write, which Quire cannot enforce.", number=number)
            )
        os.mknod(node, real.st_mode, real.st_rdev)
        os.chown(node, on_host(ranges, "u", int(device.get("uid", 0))), on_host(ranges, "g", int(device.get("gid", 0))))
        node.chmod(int(device.get("mode", "660"), 8))
        kind = "b" if stat.S_ISBLK(real.st_mode) else "c"
        found[node.name] = f"{kind} {os.major(real.st_rdev)}:{os.minor(real.st_rdev)}"
    return found


def _check_bridges(values: Values) -> None:
    for card in series(values, "net").values():
        if (bridge := card.get("bridge")) and not os.path.exists(f"/sys/class/net/{bridge}"):
            raise TaskFailed(
                Message("This node has no bridge {bridge}. Create it under Datacenter → Networks.", bridge=bridge)
            )


def _allow(ranges: list[IdRange]) -> None:
    """LXC maps ids by newuidmap where that is installed, which wants them listed even for root."""
    for each in ranges:
        path, line = f"/etc/sub{each.kind}id", f"root:{each.outside}:{each.length}"
        if line not in (known := _text(path)).split():
            with open(path, "a") as file:
                file.write(f"{line}\n" if known[-1:] in ("", "\n") else f"\n{line}\n")


def _text(path: str) -> str:
    try:
        return Path(path).read_text(errors="replace")
    except FileNotFoundError:
        return ""


ACTS: dict[str, Callable[..., Any]] = {
    "start": start, "launch": launch, "unpack": unpack, "renew": renew_identity, "format": format_image,
    "grow": file_systems.grow, "copy": copy_files, "release": await_release, **maintenance.ACTS,
}  # fmt: skip


def main(act: str) -> None:
    given = json.load(sys.stdin)
    if "config" in given:
        given["config"] = parse(given["config"].encode(), Kind.CONTAINER)
    try:
        print(json.dumps(ACTS[act](**given)))
    except QuireError as error:
        print(json.dumps({"error": error.message, **message_table.table([error.message])}))
        sys.exit(error.message)
    except OSError as error:
        sys.exit(f"{error.filename or act}: {error.strerror}.")


if __name__ == "__main__":
    main(sys.argv[1])
