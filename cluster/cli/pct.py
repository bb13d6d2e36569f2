"""`pct`: manage this node's containers, with the commands of Proxmox VE's tool.

This process runs lxc-attach itself, so a command in a container gets its terminal and signals, and sets its exit code.
"""

from __future__ import annotations

import getpass
import shutil
import subprocess
import sys
import tempfile
from functools import partial
from typing import IO, TYPE_CHECKING, Any

from cluster.cli import guest_options, qm, restore
from cluster.cli import main as pvecm
from cluster.cli.arguments import FORMAT, Commands, Parameter, Values, argument, flag, flags, option, pick
from cluster.cli.guest_options import guest_task
from cluster.cli.output import present
from cluster.cli.serial_terminal import attach
from cluster.cli.terminal import print_error
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput, NotRunning, Unavailable
from cluster.guests.keys import Kind

if TYPE_CHECKING:
    from cluster.control.guest_requests import StoredConfig

COMMANDS = Commands("pct", common=(FORMAT,))
VMID = guest_options.VMID._replace(text="ID of the container")
SETTINGS = guest_options.settings_of(Kind.CONTAINER)
FROM_QM = (
    "status config pending set start shutdown stop reboot suspend resume resize "
    "snapshot listsnapshot rollback delsnapshot unlock undelete"
)
MOUNT_S = 300.0
VM_ONLY_OPTIONS = ("todisk", "statestorage", "vmstate")


@COMMANDS.add("list", "List this node's containers.")
def list_(values: Values, daemon: BlockingClient) -> None:
    guests = qm.local_guests(daemon, "lxc")
    rows = [(guest["vmid"], guest["status"], guest.get("lock", ""), guest["name"]) for guest in guests]
    lines = ("{:<10} {:<10} {:<12} {}".format(*row) for row in [("VMID", "Status", "Lock", "Name"), *rows])
    present(guests, values, lines)


@COMMANDS.add(
    "create",
    "Create a container, for example with --hostname web --rootfs local:8.",
    VMID,
    argument("ostemplate", "Template, such as local:vztmpl/debian.tar.zst"),
    option("storage", "Default storage for the container's volumes (default: local)"),
    flag("start", "Start the container after creating it"),
    guest_options.POOL,
    option("password", "Root password, or - to prompt for it"),
    option("ssh-public-keys", "File with public SSH keys for root"),
    settings=SETTINGS,
)
def create(values: Values, daemon: BlockingClient) -> int:
    password, key_file = values.get("password", ""), values.get("ssh-public-keys")
    fields = {
        "template": values["ostemplate"],
        "values": dict(values["given"]),
        "storage": values.get("storage", "local"),
        "pool": values.get("pool", ""),
        "ssh_keys": "" if key_file is None else qm.read_key_file("ssh-public-keys", key_file),
        "password": getpass.getpass("Root password: ") if password == "-" else password,
    }
    return guest_task(values, daemon, "container.create", **fields, **flags(values, "start"))


COMMANDS.add(
    "restore",
    "Restore a container from a backup.",
    VMID,
    restore.ARCHIVE,
    *restore.OPTIONS,
    flag("ignore-unpack-errors", "Continue if some files cannot be extracted"),
    settings=SETTINGS,
)(partial(restore.restore, "lxc"))


def _add_from_qm(name: str) -> None:
    def reworded(parameter: Parameter) -> Parameter:
        return parameter._replace(text=parameter.text.replace("VM", "container").replace("scsi0", "rootfs"))

    command = qm.COMMANDS[name]
    parameters = (each for each in (*command.positional, *command.options) if each.name not in VM_ONLY_OPTIONS)
    own = (reworded(each) for each in parameters if each not in COMMANDS.common)
    text = command.text.replace("VM", "container")
    COMMANDS.add(name, text, *own, settings=SETTINGS if command.settings else ())(command.run)


for _name in FROM_QM.split():
    _add_from_qm(_name)

COMMANDS.add(
    "destroy",
    "Delete a container. It stays in the trash for seven days.",
    VMID,
    flag("force", "Delete the container even if it is running"),
    flag("for-good", "Delete the container and its volumes permanently"),
    guest_options.PURGE,
)(qm.destroy)


@COMMANDS.add(
    "clone",
    "Clone a container or template.",
    VMID,
    guest_options.NEW_ID,
    option("storage", "Target storage"),
    option("hostname", "Host name of the clone"),
    option("description", "Description of the clone"),
    flag("full", "Ignored: a container clone is always a full clone"),
    option("snapname", "Clone from this snapshot"),
    option("target", "Target node"),
    guest_options.POOL,
    guest_options.BANDWIDTH,
)
def clone(values: Values, daemon: BlockingClient) -> int | None:
    return qm.clone(values | {"name": values.get("hostname", "")}, daemon)


@COMMANDS.add("template", "Convert a container to a template.", VMID)
def template(values: Values, daemon: BlockingClient) -> None:
    daemon.call({"method": "guest.template", "vmid": values["vmid"]})


@COMMANDS.add(
    "move-volume",
    "Move a volume of a stopped container to another storage.",
    VMID,
    argument("volume", "Volume to move, such as rootfs or mp0"),
    argument("storage", "Target storage"),
    flag("delete", "Delete the source volume after copying it"),
    guest_options.BANDWIDTH,
)
def move_volume(values: Values, daemon: BlockingClient) -> int:
    fields = {"disk": values["volume"], "storage": values["storage"], **flags(values, "delete")}
    return guest_task(values, daemon, "guest.move-disk", limit_kib_s=values.get("bwlimit"), **fields)


@COMMANDS.add(
    "migrate",
    "Migrate a container to another node.",
    VMID,
    guest_options.TARGET,
    flag("restart", "Shut down a running container, and start it again on the target node"),
    guest_options.TIMEOUT._replace(text="Seconds to wait for the shutdown (default: 180)"),
    option("target-storage", "Target storage for local volumes"),
    guest_options.BANDWIDTH,
    *guest_options.TRANSPORT,
)
def migrate(values: Values, daemon: BlockingClient) -> int:
    fields = {
        "online": bool(values.get("restart")),
        "storages": values.get("target-storage", ""),
        "limit_kib_s": values.get("bwlimit"),
        "shutdown_s": values.get("timeout", 180),
        **qm.transport(values),
    }
    return guest_task(values, daemon, "guest.migrate", target=values["target"], **fields)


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


@COMMANDS.add("console", "Connect to a container's console. Press Ctrl+O to exit.", VMID)
def console(values: Values, daemon: BlockingClient) -> None:
    with daemon.line({"method": "console.open", "vmid": values["vmid"], "text": True}) as line:
        print(f"Connected to the console of CT {values['vmid']}. Press Ctrl+O to exit.", flush=True)
        attach(line)


@COMMANDS.add("exec", "Run a command in a container.", VMID, argument("command", "Command to run, after --", "words"))
@COMMANDS.add("enter", "Start a shell in a container.", VMID)
def execute(values: Values, daemon: BlockingClient) -> int:
    return _lxc_attach(values, daemon, values.get("command", []))


@COMMANDS.add(
    "push",
    "Copy a file into a running container.",
    VMID,
    argument("file", "Source path on the host"),
    argument("destination", "Destination path in the container"),
    option("user", "Owner of the file (default: root)"),
    option("group", "Group of the file (default: root)"),
    option("perms", "File mode (default: 644)"),
)
def push(values: Values, daemon: BlockingClient) -> int:
    words = ["sh", "-c", 'umask 077; cat >"$0" && chown -- "$1" "$0" && chmod -- "$2" "$0"', values["destination"]]
    words += [f"{values.get('user', 0)}:{values.get('group', 0)}", values.get("perms", "644")]
    with _open(values, "file", "rb") as file, subprocess.Popen(["cat"], stdin=file, stdout=subprocess.PIPE) as piped:
        return _lxc_attach(values, daemon, words, stdin=piped.stdout, stdout=subprocess.DEVNULL)


@COMMANDS.add(
    "pull",
    "Copy a file from a running container.",
    VMID,
    argument("path", "Source path in the container"),
    argument("destination", "Destination path on the host"),
)
def pull(values: Values, daemon: BlockingClient) -> int:
    """Buffer the file, so that the destination is untouched if the source cannot be read."""
    with tempfile.TemporaryFile(dir="/var/tmp") as copy:
        if status := _lxc_attach(values, daemon, ["cat", "--", values["path"]], stdin=subprocess.DEVNULL, stdout=copy):
            return status
        copy.seek(0)
        with _open(values, "destination", "wb") as file:
            shutil.copyfileobj(copy, file)
    return 0


def _open(values: Values, name: str, mode: str) -> IO[bytes]:
    try:
        return open(values[name], mode)
    except OSError as error:
        raise InvalidInput("The file cannot be opened.", fields={name: str(error.strerror)}) from None


def _lxc_attach(values: Values, daemon: BlockingClient, words: list[str], **streams: Any) -> int:
    if daemon.call({"method": "container.interfaces", "vmid": values["vmid"]}) is None:
        raise NotRunning(f"CT {values['vmid']} not running")
    config: StoredConfig = daemon.call({"method": "guest.config", "vmid": values["vmid"]})
    command = ["lxc-attach", "-P", "/var/lib/lxc", "-n", config["lxc_name"], "--clear-env", "--keep-var", "TERM"]
    command += ["-v", "HOME=/root", "--", *words]
    try:
        if not streams:
            return subprocess.call(command)
        # If any stream is a terminal, lxc-attach passes the data through a pseudo-terminal. So capture stderr too.
        result = subprocess.run(command, **streams, stderr=subprocess.PIPE)
    except FileNotFoundError:
        raise Unavailable("LXC is not installed on this node. Install the package lxc.") from None
    if result.stderr:
        print_error(result.stderr.decode(errors="replace").strip())
    return result.returncode


def main() -> int:
    return pvecm.main(commands=qm.restricted(COMMANDS, "lxc", "a VM: use qm"))


if __name__ == "__main__":
    sys.exit(main())
