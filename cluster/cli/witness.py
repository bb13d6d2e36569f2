"""`pvecm qdevice`: set up, remove and show the cluster's QDevice.

Quire does not use SSH, so `setup` takes the token that `script/witness` prints, where Proxmox VE takes an address.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from cluster.cli.arguments import DRY_RUN, FORMAT, INVALID, Commands, Values, argument, flag, flags, option
from cluster.cli.output import format_time, present, show_plan
from cluster.cli.task import run_task
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput

COMMANDS = Commands(common=(FORMAT,))
PREFIX = "quire-witness:"
REQUEST_S = 30.0


@COMMANDS.add(
    "qdevice setup",
    "Add a QDevice, which provides a tie-breaking vote for an even number of nodes.",
    argument("address", "Setup token printed by script/witness on the QDevice host", pasted=True),
    flag("force", "Use the QDevice even with an odd number of nodes"),
    option("network", "Ignored; accepted for compatibility with Proxmox VE"),
    DRY_RUN,
    failed=1,
)
def set_up(values: Values, daemon: BlockingClient) -> int:
    if PREFIX not in values["address"]:
        reason = f"must be a setup token ({PREFIX}…); run script/witness as root on the QDevice host to get one"
        raise InvalidInput(INVALID, fields={"address": reason})
    fields = {"invitation": values["address"], **flags(values, "force")}
    if values.get("dry-run"):
        return show_plan(daemon.call({"method": "cluster.plan-witness", **fields}, REQUEST_S), values)
    return run_task(values, daemon, {"method": "cluster.witness-set-up", **fields}, REQUEST_S)


@COMMANDS.add("qdevice remove", "Remove the QDevice.", DRY_RUN, failed=1)
def remove(values: Values, daemon: BlockingClient) -> int:
    if values.get("dry-run"):
        return show_plan(daemon.call({"method": "cluster.plan-witness", "remove": True}, REQUEST_S), values)
    return run_task(values, daemon, {"method": "cluster.witness-remove"}, REQUEST_S)


@COMMANDS.add(
    "qdevice status",
    "Show the QDevice and each node's connection to it.",
    failed=1,
    exits=((0, "the QDevice is voting"), (2, "the QDevice is not voting")),
)
def status(values: Values, daemon: BlockingClient) -> int:
    witness = daemon.call({"method": "cluster.witness"})
    present(witness, values, lines(witness))
    return 0 if witness["votes"] else 2


def lines(witness: dict[str, Any]) -> Iterator[str]:
    if not witness["host"]:
        yield from filter(None, ("This cluster has no QDevice.", witness["advice"]))
        return
    inactive = "  inactive: the number of nodes is odd" if witness["resting"] else ""
    width = max([4, *(len(node) for node, _ in witness["seen"])])
    yield f"Witness:    {witness['host']}"
    yield f"Algorithm:  {witness['algorithm']}"
    yield f"Votes:      {witness['votes']} of {witness['configured_votes']}{inactive}"
    yield from ("", f"{'Node':<{width}} {'State':<22} Since")
    for node, client in witness["seen"]:
        state = (client["state"] or "not running") + {True: ", TLS active", False: ", no TLS"}.get(client["tls"], "")
        yield f"{node:<{width}} {state:<22} {format_time(client['since_s']) if client['since_s'] else '-'}"
        if client["trouble"]:
            yield f"{'':<{width}} {client['trouble']}"
    if witness["advice"]:
        yield from ("", witness["advice"])
