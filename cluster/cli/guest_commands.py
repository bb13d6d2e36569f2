"""The commands that `qm` and `pct` share.

Status and config come straight from the daemon, which reports more than the API: the node, and warnings about the file.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from cluster.cli.arguments import Command, Commands, Values, flag, number, pick
from cluster.cli.endpoints import NODE, ApiCommands, Invocation, as_lines
from cluster.cli.guest_options import DRY_SCAN, SCAN_S, VMID
from cluster.cli.guest_output import pending_lines, run_state, setting_line, snapshot_lines, status_lines
from cluster.cli.output import present
from cluster.cli.terminal import print_error
from cluster.control.blocking import BlockingClient
from cluster.errors import NotFound
from cluster.guests.missing import reported_as

if TYPE_CHECKING:
    from cluster.control.guest_requests import GuestStatus, StoredConfig

_CREATING = ("create", "restore", "import", "importovf")  # the daemon reports an ID that is in use


def add_shared(commands: ApiCommands, guest: str, noun: str) -> None:
    """`guest` is the API path of one guest."""
    derive, snapshot = commands.derive, f"{guest}/snapshot/{{snapname}}"
    verbose = flag("verbose", "Also show resource usage and limits")
    derive("status <vmid>", f"GET {guest}/status/current", _show_status, verbose)
    derive("config <vmid>", f"GET {guest}/config", _show_config)
    derive("pending <vmid>", f"GET {guest}/pending", _show_pending)
    derive("template <vmid>", f"POST {guest}/template")
    derive("reboot <vmid>", f"POST {guest}/status/reboot", without="skiplock")
    derive("migrate <vmid> <target>", f"POST {guest}/migrate")
    derive("listsnapshot <vmid>", f"GET {guest}/snapshot", as_lines(snapshot_lines))
    derive("rollback <vmid> <snapname>", f"POST {snapshot}/rollback")
    derive("delsnapshot <vmid> <snapname>", f"DELETE {snapshot}")
    derive("destroy <vmid>", f"DELETE {guest}", text=f"Delete a {noun}. It stays in the trash for seven days.")
    derive("undelete <vmid>", f"POST {NODE}/deleted-guests/{{vmid}}/restore", text=f"Restore a {noun} from the trash.")
    commands.add("unlock", f"Remove a stale lock from a {noun}.", VMID)(_unlock)
    commands.unsupported("To move a guest to another cluster, back it up and restore it there.", "remote-migrate")


def add_rescan(commands: Commands, name: str, method: str) -> None:
    text = "Update disk sizes, and add unreferenced volumes as unused disks."

    @commands.add(name, text, number("vmid", "Only this guest", minimum=100), DRY_SCAN)
    def rescan(values: Values, daemon: BlockingClient) -> None:
        lines = daemon.call({"method": method, **pick(values, "vmid", "dryrun")}, SCAN_S)
        present(lines, values, ["rescan volumes...", *lines])


def restricted(commands: Commands, type_: str, hint: str) -> dict[str, Command]:
    """The same commands, but a guest of another type is missing for them, with this hint."""

    def run(name: str, command: Command, values: Values, daemon: BlockingClient) -> int | None:
        guest_id = values.get("vmid", 0)
        with reported_as(type_, guest_id):
            must_exist = guest_id and name not in _CREATING
            if must_exist and daemon.call({"method": "guest.kind", "vmid": guest_id}) not in (type_, None):
                path = f"nodes/{_local_node(daemon)}/qemu-server/{guest_id}.conf"
                raise NotFound(f"Configuration file '{path}' does not exist. Guest {guest_id} is {hint}.")
            return command.run(values, daemon)

    return {name: command._replace(run=partial(run, name, command)) for name, command in commands.items()}


def _local_node(daemon: BlockingClient) -> str:
    return str(daemon.call({"method": "status"})["cluster"]["local_node"])


def local_guests(daemon: BlockingClient, type_: str) -> list[GuestStatus]:
    node = _local_node(daemon)
    guests: list[GuestStatus] = daemon.call({"method": "guests"})
    return [guest for guest in guests if (guest["type"], guest["node"]) == (type_, node)]


def status_of(values: Values, daemon: BlockingClient) -> GuestStatus:
    guests: list[GuestStatus] = daemon.call({"method": "guests"})
    guest = next((each for each in guests if each["vmid"] == values["vmid"]), None)
    if guest is None:
        daemon.call({"method": "guest.config", "vmid": values["vmid"]})  # raises the error that scripts match
        raise NotFound(f"Guest {values['vmid']} does not exist.")
    return guest


def _show_status(call: Invocation) -> None:
    guest = status_of(call.values, call.daemon)
    fields: Values = dict(guest)
    if is_verbose := call.values.get("verbose"):
        for details in call.daemon.call({"method": "guest.details", "vmid": guest["vmid"]}):
            fields |= details
    present(fields, call.values, status_lines(fields if is_verbose else {"status": run_state(guest)}))


def _show_config(call: Invocation) -> None:
    from cluster.guests import schema  # too slow for every start
    from cluster.guests.keys import Kind
    from cluster.guests.pending import with_pending

    values = call.values
    stored: StoredConfig = call.daemon.call({"method": "guest.config", **pick(values, "vmid", "snapshot")})
    settings = stored["values"] if values.get("current") else with_pending(stored["values"], stored["pending"])
    lines = (setting_line(*pair) for pair in (*sorted(settings.items()), *stored.get("lxc", ())))
    present(settings, values, lines)
    for warning in (*stored["notes"], *schema.warnings(Kind(stored["type"]), settings)):
        print_error(f"WARN: {warning}")


def _show_pending(call: Invocation) -> None:
    from cluster.guests.pending import pending_rows

    stored: StoredConfig = call.daemon.call({"method": "guest.config", **call.parameters})
    rows = pending_rows(stored["values"], stored["pending"])
    present(rows, call.values, pending_lines(rows))


def _unlock(values: Values, daemon: BlockingClient) -> None:
    daemon.call({"method": "guest.unlock", "vmid": values["vmid"]})
