"""S1-S15: the situations that a full run must reach at least once.

Most are counted where they occur, with `judge.saw`. Those that depend on a replica's internals are detected here.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.replica.effects import InstallRecord, Record
from cluster.replica.machine import body_of
from cluster.replica.operations import Command
from cluster.replica.replica import Phase

if TYPE_CHECKING:
    from tests.simulation.judge import Judge
    from tests.simulation.process import Process

SOMETIMES = (
    "S1 uncommitted entry adopted by new epoch", "S2 uncommitted entry journalled",
    "S3 crash between install and first commit", "S4 snapshot needed", "S5 snapshot interrupted",
    "S6 minority of 2 in 5 with longer log", "S7 all nodes power-cut", "S8 duplicate request after UNKNOWN",
    "S9 lock expired while held", "S10 join during partition", "S11 removal of a proposer",
    "S12 limit hit mid-batch", "S13 fsync failure on majority", "S14 rolling version change",
    "S15 half continues without a lost node",
)  # fmt: skip


def on_phase(judge: Judge, process: Process) -> None:
    replica = process.replica
    log, view = replica.machine.log, replica.view
    if replica.phase is Phase.ACTIVE and view.election.choice is not None and view.election.choice.lost_node:
        judge.saw("S15 half continues without a lost node")
    if (
        replica.phase is Phase.INSTALLING
        and view.election.choice is not None
        and view.election.choice.want.index > judge.commit_index()
    ):
        if any(isinstance(body_of(entry), Command) for entry in log.suffix if entry.point.index > judge.commit_index()):
            judge.saw("S1 uncommitted entry adopted by new epoch")
    elif replica.phase is Phase.READ_ONLY:
        voters = replica.machine.electorate
        if len(view.members) == 2 and len(voters) == 5 and log.last.index > judge.commit_index():
            judge.saw("S6 minority of 2 in 5 with longer log")


def on_record(judge: Judge, record: Record) -> None:
    if isinstance(record, InstallRecord):
        judge.saw("installed")
        if record.dropped:
            judge.saw("S2 uncommitted entry journalled")


def on_crash(judge: Judge, process: Process) -> None:
    if process.replica.phase in (Phase.INSTALLING, Phase.INSTALLED):
        judge.saw("S3 crash between install and first commit")
