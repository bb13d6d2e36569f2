"""`qm`: manage this node's VMs, with the commands of Proxmox VE's tool."""

from __future__ import annotations

import math
import shlex
import sys
import time
from itertools import dropwhile

from cluster.cli import qm_agent, qm_disks, qm_import
from cluster.cli.arguments import FORMAT, Values, flag, flags, number, option, pick
from cluster.cli.dispatch import dispatch
from cluster.cli.endpoints import ApiCommands, Invocation, as_lines
from cluster.cli.guest_commands import add_shared, local_guests, restricted, status_of
from cluster.cli.guest_options import VM, VMID, VMS, read_ssh_keys, volume_or_path
from cluster.cli.guest_output import pending_lines, update_line, vm_lines
from cluster.cli.local_api import LocalApi
from cluster.cli.output import present
from cluster.cli.serial_terminal import attach, control_key
from cluster.control.blocking import BlockingClient
from cluster.errors import TaskFailed

COMMANDS = ApiCommands("qm", LocalApi, common=(FORMAT,))


def list_vms(call: Invocation) -> None:
    guests = local_guests(call.daemon, "qemu")
    present(guests, call.values, vm_lines(guests, **flags(call.values, "full")))


def create(call: Invocation) -> int:
    read_ssh_keys(call.parameters)
    if call.parameters.get("archive"):
        call.parameters["archive"] = volume_or_path(call.parameters["archive"])
    return call.run()


def change(call: Invocation) -> int:
    """Importing a disk can take longer than a request may, so it runs as a task."""
    read_ssh_keys(call.parameters)
    imports = any("import-from=" in str(value) for value in call.parameters.values())
    call = call._replace(api=LocalApi(call.daemon, call.values, update_line(call.parameters)))
    return (call._replace(endpoint=f"POST {VM}/config") if imports else call).run()


def show_cloud_init_changes(call: Invocation) -> None:
    rows = call.daemon.call({"method": "guest.cloud-init", **call.parameters})
    present(rows, call.values, pending_lines(rows))


COMMANDS.derive("list", f"GET {VMS}", list_vms, without="type", text="List this node's VMs.")
COMMANDS.derive("create <vmid>", f"POST {VMS}", create, open=True)
COMMANDS.derive("set <vmid>", f"PUT {VM}/config", change, without="background_delay import-working-storage", open=True)
COMMANDS.derive("clone <vmid> <newid>", f"POST {VM}/clone")
COMMANDS.derive("snapshot <vmid> <snapname>", f"POST {VM}/snapshot")
for _action in ("start", "stop", "shutdown", "suspend", "resume"):
    COMMANDS.derive(f"{_action} <vmid>", f"POST {VM}/status/{_action}")
COMMANDS.derive("reset <vmid>", f"POST {VM}/status/reset", without="timeout")
COMMANDS.derive("sendkey <vmid> <key>", f"PUT {VM}/sendkey")
COMMANDS.derive("cloudinit pending <vmid>", f"GET {VM}/cloudinit", show_cloud_init_changes)
COMMANDS.derive("cloudinit dump <vmid> <type>", f"GET {VM}/cloudinit/dump", as_lines(lambda text: text.split("\n")))
COMMANDS.derive("cloudinit update <vmid>", f"PUT {VM}/cloudinit")
add_shared(COMMANDS, VM, "VM")
for _module in (qm_agent, qm_disks, qm_import):
    COMMANDS.update(_module.COMMANDS)
COMMANDS.unsupported("Only Proxmox VE's own services use it.", "cleanup", "mtunnel", "nbdstop", "vncproxy")
COMMANDS.unsupported("Create a new EFI disk with pre-enrolled-keys=1.", "enroll-efi-keys")


@COMMANDS.add(
    "showcmd",
    "Show the QEMU command line, without host devices and bridge ports.",
    VMID,
    flag("pretty", "Print each option on its own line"),
    option("snapshot", "Use the configuration of this snapshot"),
)
def show_command(values: Values, daemon: BlockingClient) -> None:
    line = daemon.call({"method": "guest.showcmd", **pick(values, "vmid", "snapshot")}, timeout_s=60)
    words = list(dropwhile(lambda word: not word.startswith("/"), shlex.split(line)))  # without the environment
    text = " ".join(
        ("\\\n  " if values.get("pretty") and word.startswith("-") else "") + shlex.quote(word) for word in words
    )
    present(words, values, text.splitlines())


@COMMANDS.add("wait", "Wait until a VM has stopped.", VMID, number("timeout", "Seconds to wait (default: no limit)", 1))
def wait(values: Values, daemon: BlockingClient) -> None:
    end_s = time.monotonic() + values.get("timeout", math.inf)
    while status_of(values, daemon)["status"] != "stopped":
        if time.monotonic() > end_s:
            raise TaskFailed("wait failed - got timeout")
        time.sleep(0.5)


@COMMANDS.add(
    "terminal",
    "Connect to a VM's serial port. Press Ctrl+O to exit.",
    VMID,
    option("iface", "Serial port: serial0 to serial3"),
    option("escape", "Key that exits (default: ^O)"),
)
def terminal(values: Values, daemon: BlockingClient) -> None:
    escape, key = control_key(values.get("escape", "^O"))
    request = {"method": "console.open", "vmid": values["vmid"], "text": True, "serial": values.get("iface", "")}
    with daemon.line(request) as serial:
        print(f"Connected to the serial port of VM {values['vmid']}. Press {key} to exit.", flush=True)
        attach(serial, escape)


@COMMANDS.add("monitor", "Enter the QEMU monitor of a VM. Type quit to exit.", VMID)
def monitor(values: Values, daemon: BlockingClient) -> None:
    print(f"Entering QEMU Monitor for VM {values['vmid']} - type 'help' for help")
    while True:
        try:
            line = input("qm> " if sys.stdin.isatty() else "").strip()
        except EOFError:
            return
        if line in ("q", "quit"):  # QEMU would stop the VM
            return
        if line:
            output = daemon.call({"method": "guest.monitor", "vmid": values["vmid"], "command": line}, timeout_s=60)
            present(output, values, output.splitlines())


def main() -> int:
    return dispatch(restricted(COMMANDS, "qemu", "a container: use pct"))


if __name__ == "__main__":
    sys.exit(main())
