"""`pct`: manage this node's containers, with the commands of Proxmox VE's tool."""

from __future__ import annotations

import os
import sys
from contextlib import suppress

from cluster.cli import pct_attach
from cluster.cli.arguments import FORMAT, Values, flag, flags, option, pick
from cluster.cli.dispatch import dispatch
from cluster.cli.endpoints import ApiCommands, Invocation
from cluster.cli.guest_commands import add_rescan, add_shared, local_guests, restricted
from cluster.cli.guest_options import CONTAINER, CONTAINERS, VMID, guest_task, volume_or_path
from cluster.cli.guest_output import container_lines
from cluster.cli.input_files import read_file
from cluster.cli.local_api import LocalApi
from cluster.cli.output import present
from cluster.cli.serial_terminal import attach, control_key
from cluster.cli.terminal import prompt_password
from cluster.control.blocking import BlockingClient

COMMANDS = ApiCommands("pct", LocalApi, common=(FORMAT,))
MOUNT_S = 300.0


def list_containers(call: Invocation) -> None:
    guests = local_guests(call.daemon, "lxc")
    present(guests, call.values, container_lines(guests))


def create(call: Invocation) -> int:
    given = call.parameters
    given["ostemplate"] = volume_or_path(given["ostemplate"])
    if "ssh-public-keys" in given:
        given["ssh-public-keys"] = read_file("ssh-public-keys", given["ssh-public-keys"])
    if given.get("password") == "-":
        given["password"] = prompt_password("Root password: ")
    return call.run()


COMMANDS.derive("list", f"GET {CONTAINERS}", list_containers, without="full type", text="List this node's containers.")
COMMANDS.derive("create <vmid> <ostemplate>", f"POST {CONTAINERS}", create, open=True)
COMMANDS.derive(
    "restore <vmid> <ostemplate>",
    f"POST {CONTAINERS}",
    create,
    text="Restore a container from a backup.",
    fixed={"restore": True},
    open=True,
)
# These endpoints share their parameters with VMs, and some have no meaning for a container.
COMMANDS.derive("set <vmid>", f"PUT {CONTAINER}/config", without="background_delay force skiplock", open=True)
COMMANDS.derive("clone <vmid> <newid>", f"POST {CONTAINER}/clone", without="name format")
COMMANDS.derive("snapshot <vmid> <snapname>", f"POST {CONTAINER}/snapshot", without="vmstate")
COMMANDS.derive("start <vmid>", f"POST {CONTAINER}/status/start", without="timeout")
COMMANDS.derive("stop <vmid>", f"POST {CONTAINER}/status/stop", without="keepActive migratedfrom timeout")
COMMANDS.derive("shutdown <vmid>", f"POST {CONTAINER}/status/shutdown", without="keepActive")
COMMANDS.derive("suspend <vmid>", f"POST {CONTAINER}/status/suspend", without="skiplock statestorage todisk")
COMMANDS.derive("resume <vmid>", f"POST {CONTAINER}/status/resume", without="nocheck skiplock")
COMMANDS.derive("resize <vmid> <disk> <size>", f"PUT {CONTAINER}/resize", without="skiplock")
COMMANDS.derive(
    "move-volume <vmid> <volume> [<storage>] [<target-vmid>] [<target-volume>]", f"POST {CONTAINER}/move_volume"
)
COMMANDS.alias("move_volume", "move-volume")
add_shared(COMMANDS, CONTAINER, "container")
add_rescan(COMMANDS, "rescan", "container.rescan")
COMMANDS.update(pct_attach.COMMANDS)


@COMMANDS.add("mount", "Mount a stopped container's volumes on the host, and lock it.", VMID)
def mount(values: Values, daemon: BlockingClient) -> None:
    path = daemon.call({"method": "container.mount", "vmid": values["vmid"]}, MOUNT_S)
    present(path, values, [f"mounted CT {values['vmid']} in '{path}'"])


@COMMANDS.add("unmount", "Unmount a container's volumes, and unlock it.", VMID)
def unmount(values: Values, daemon: BlockingClient) -> None:
    daemon.call({"method": "container.unmount", "vmid": values["vmid"]}, MOUNT_S)


@COMMANDS.add("df", "Show the disk usage of a container.", VMID)
def disk_usage(values: Values, daemon: BlockingClient) -> None:
    rows = daemon.call({"method": "container.df", "vmid": values["vmid"]}, MOUNT_S)
    lines = [["MP", "Volume", "Size", "Used", "Avail", "Use%", "Path"]]
    for row in sorted(rows, key=lambda each: each["key"] != "rootfs"):
        sizes = (_size(row[name]) for name in ("size", "used", "available"))
        lines.append([row["key"], row["volume"], *sizes, f"{100 * row['used'] / (row['size'] or 1):.1f}", row["path"]])
    widths = (max(map(len, column)) for column in zip(*lines, strict=True))
    layout = " ".join(f"{{:{side}{width}}}" for side, width in zip("<<>>>><", widths, strict=True))
    present(rows, values, (layout.format(*line).rstrip() for line in lines))


def _size(size: int) -> str:
    power = min(max(size.bit_length() - 1, 0) // 10, 5)
    return f"{size / 1024**power:.1f}{'BKMGTP'[power]}"


@COMMANDS.add(
    "fsck",
    "Check and repair a file system of a stopped container.",
    VMID,
    option("device", "Volume to check, such as mp0 (default: rootfs)"),
    flag("force", "Check even if the file system is marked clean"),
)
def check(values: Values, daemon: BlockingClient) -> int:
    return guest_task(values, daemon, "container.fsck", **pick(values, "device", "force"))


@COMMANDS.add(
    "fstrim",
    "Return a container's unused blocks to its storage.",
    VMID,
    flag("ignore-mountpoints", "Only trim the root disk"),
)
def trim(values: Values, daemon: BlockingClient) -> int:
    return guest_task(values, daemon, "container.fstrim", **flags(values, "ignore-mountpoints"))


@COMMANDS.add(
    "console",
    "Connect to a container's console. Press Ctrl+O to exit.",
    VMID,
    option("escape", "Exit with this key followed by q instead, such as ^a"),
)
def console(values: Values, daemon: BlockingClient) -> None:
    escape, keys = control_key(values.get("escape", "^O"))
    if "escape" in values:
        escape, keys = escape + b"q", f"{keys} q"
    with daemon.line({"method": "console.open", "vmid": values["vmid"], "text": True}) as line:
        print(f"Connected to the console of CT {values['vmid']}. Press {keys} to exit.", flush=True)
        attach(line, escape)


@COMMANDS.add("cpusets", "List the CPUs that each running container may use.")
def cpu_sets(values: Values, daemon: BlockingClient) -> None:
    sets = {}
    for guest in local_guests(daemon, "lxc"):
        if pid := guest.get("pid"):
            with suppress(ProcessLookupError):
                sets[guest["vmid"]] = sorted(os.sched_getaffinity(pid))
    lines = [
        f"{vmid}:  " + " ".join(str(cpu) if cpu in cpus else " " * len(str(cpu)) for cpu in range(cpus[-1] + 1))
        for vmid, cpus in sets.items()
    ]
    rule = "-" * max(map(len, lines), default=0)
    present(sets, values, [rule, *lines, rule] if lines else ["no running containers"])


def main() -> int:
    return dispatch(restricted(COMMANDS, "lxc", "a VM: use qm"))


if __name__ == "__main__":
    sys.exit(main())
