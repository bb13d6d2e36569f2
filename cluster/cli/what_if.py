"""`pvecm what-if`: simulate which nodes would keep quorum after a failure."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from cluster.cli.arguments import FORMAT, Commands, Values, flag, flags, option, pick
from cluster.cli.output import present
from cluster.control.blocking import BlockingClient

if TYPE_CHECKING:
    from cluster.control.what_if_requests import Simulation

COMMANDS = Commands()


@COMMANDS.add(
    "what-if",
    "Simulate node failures, link failures or a network partition. Changes nothing.",
    option("off", "Failed nodes, such as beta,gamma"),
    option("split", "Network partitions, such as alpha,beta/gamma"),
    option("links", "Failed links, on all nodes or on one node, such as 1,alpha:0"),
    flag("witness", "Assume that the QDevice is reachable (default: 1)"),
    flag("anew", "Assume that all nodes have just started, as after a power cut"),
    FORMAT,
    failed=1,
)
def what_if(values: Values, daemon: BlockingClient) -> None:
    scenario = {
        "witness": values.get("witness", True),
        **flags(values, "anew"),
        **pick(values, "off", "split", "links"),
    }
    simulation: Simulation = daemon.call({"method": "cluster.what-if", **scenario})
    present(simulation, values, _lines(simulation))


def _lines(simulation: Simulation) -> Iterator[str]:
    yield from (f"Simulation: {simulation['sentence']}", "")
    for side in simulation["sides"]:
        quorate = {True: "quorate", False: "not quorate", None: "unpredictable"}[side["quorate"]]
        writable = {True: ", writable", False: ", read-only", None: ""}[side["writable"]]
        yield f"{', '.join(side['nodes'])}: {quorate}{writable}"
        yield from (f"  {sentence}" for sentence in side["sentences"])
    if simulation["off"]:
        yield f"{', '.join(simulation['off'])}: off"
    if ceph := simulation.get("ceph"):
        yield from ("", ceph["sentence"], *(f"  {sentence}" for sentence in ceph["details"]))
        if ceph["guests"]:
            yield f"  Guests that would hang: {', '.join(str(each['vmid']) for each in ceph['guests'])}"
    yield from ("", *simulation["consequences"], f"Next: {simulation['step']}")
