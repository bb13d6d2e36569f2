"""Requests about the cluster's witness (QDevice)."""

from __future__ import annotations

from cluster.control.membership_requests import Preview
from cluster.control.request import Request
from cluster.control.responses import TaskStarted
from cluster.model import WitnessState


class SetUpWitness(Request[TaskStarted], tag="cluster.witness-set-up"):
    """`invitation` is the line that script/witness printed. `force` allows an odd number of nodes."""

    invitation: str
    force: bool = False
    user: str = "root@pam"


class RemoveWitness(Request[TaskStarted], tag="cluster.witness-remove"):
    user: str = "root@pam"


class PlanWitness(Request[Preview], tag="cluster.plan-witness"):
    """Previews the setup, or with `remove` the removal, without contacting the witness."""

    invitation: str = ""
    force: bool = False
    remove: bool = False
    user: str = "root@pam"


class WitnessTold(Request[WitnessState], tag="cluster.witness"):
    """`host` is empty if there is no witness."""
