"""Set up the cluster's witness and take it away: the certificate, corosync.conf, then every node connected, or nothing.

Nothing is on any node before one change of the tree brings the record and the device together; each node then does by
itself what the record says (`cluster/node/membership/witness.py`), and taking back is that change the other way round.
The witness is told that its token is free again. When it has a vote is `witness_rule.py`.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Protocol

from cluster.control.membership_requests import Preview
from cluster.corosync import conf
from cluster.corosync.conf.device_edits import device_errors, device_of, with_device, without_device
from cluster.errors import Conflict, NoQuorum, NotFound, PeerError
from cluster.membership.configuration import read_configuration
from cluster.membership.host import BaseHost
from cluster.membership.votes import witness_rule
from cluster.membership.votes.witness_rule import PATH, WitnessInvitation, WitnessRecord, read_invitation
from cluster.membership.workflow.clock import Clock
from cluster.membership.workflow.dry_run import preview
from cluster.membership.workflow.journal import Journal
from cluster.membership.workflow.steps import Account, Run, Step, UndoStep, Workflow, run
from cluster.message import Message
from cluster.model import WitnessSeen

CONFIGURATION = "corosync.conf"
POLL_S = 0.2
CHECK_S, ENROL_S, COMMIT_S, CONNECT_S, GONE_S = 20.0, 90.0, 30.0, 30.0, 30.0


class WitnessHost(BaseHost, Protocol):
    """What these workflows ask of their node; `cluster/node/membership/witness_host.py` is the real one,
    `fake_witness_host.py` the fake."""

    async def enrol(self, invitation: WitnessInvitation, cluster: str) -> tuple[bytes, bytes]:
        """Make a key for the cluster and have the witness sign it → (its authority's certificate, the bundle). Asking
        again with the same token is refused until it is given back. Raises PeerError, PeerRefused, OutcomeUnknown."""

    async def give_token_back(self, invitation: WitnessInvitation) -> None:
        """Raises PeerError."""

    async def enrolment_done(self, invitation: WitnessInvitation) -> None:
        """The program on the witness may end. Raises PeerError."""

    async def commit_witness(self, document: bytes, expected_digest: str, record: bytes | None) -> None:
        """Commit corosync.conf with the record, or without any, and have every member read it. Raises NoQuorum,
        Conflict, OutcomeUnknown, Unavailable."""

    async def witness_seen(self) -> Mapping[str, WitnessSeen]:
        """What each online node told lately of its part, by its name."""

    async def witness_votes(self) -> int:
        """How many votes of the device corosync counts on this node now."""


async def set_up_witness(
    host: WitnessHost, text: str, force: bool, journal: Journal, account: Account, clock: Clock, record_id: str
) -> None:
    """`text` is the line that the witness printed. Raises InvalidInput, TaskFailed."""
    await run(_SettingUp(host, read_invitation(text), force, clock, record_id).workflow(text), journal, account)


async def preview_set_up(host: WitnessHost, text: str, force: bool, clock: Clock, user: str) -> Preview:
    """Raises InvalidInput."""
    return await preview(_SettingUp(host, read_invitation(text), force, clock, "").workflow(text), user)


async def preview_removal(host: WitnessHost, clock: Clock, user: str) -> Preview:
    return await preview(_Removing(host, clock).workflow(), user)


async def remove_witness(host: WitnessHost, journal: Journal, account: Account, clock: Clock) -> None:
    """Raises TaskFailed."""
    await run(_Removing(host, clock).workflow(), journal, account)


def undo_steps(host: WitnessHost) -> dict[str, UndoStep]:
    async def take_out(facts: Mapping[str, str]) -> str | None:
        stored = await host.store_read(PATH)
        record = witness_rule.decode(stored.data) if stored is not None else None
        configuration = await host.store_read(CONFIGURATION)
        if record is None or configuration is None or record.id != facts.get("record"):
            return ""
        document = conf.raise_version(without_device(conf.parse(configuration.data)))
        await host.commit_witness(conf.render(document).encode(), configuration.digest, None)
        await host.cluster_log(f"the witness at {record.host} is taken out again")
        return None

    async def give_back(facts: Mapping[str, str]) -> str | None:
        if "invitation" not in facts:
            return ""
        try:
            await host.give_token_back(read_invitation(facts["invitation"]))
        except PeerError as error:
            return (
                f"The QDevice could not be notified: {error.message} Run script/witness there again before you retry."
            )
        return None

    return {
        "commit": UndoStep(Message("Remove the QDevice from the configuration"), take_out),
        "enrol": UndoStep(Message("Release the setup token"), give_back),
    }


class _SettingUp:
    """One set-up under way; what one step learns and a later one needs."""

    def __init__(
        self, host: WitnessHost, invitation: WitnessInvitation, force: bool, clock: Clock, record_id: str
    ) -> None:
        self._host, self._invitation, self._force, self._clock = host, invitation, force, clock
        self._record_id = record_id
        self._algorithm, self._cluster, self._ca, self._bundle = "", "", b"", b""

    def workflow(self, text: str) -> Workflow:
        where = self._invitation.address
        return Workflow(
            "witness",
            [
                Step("check", Message("Check that all nodes are online and have the required packages"), self._check, CHECK_S,
                     looks=True),
                Step("enrol", Message("Request the cluster certificate from {where}", where=where), self._enroller(text), ENROL_S),
                Step("commit", Message("Distribute the certificate and add the QDevice"), self._commit, COMMIT_S),
                Step("connect", Message("Wait for all nodes to connect to the QDevice"), self._connect, CONNECT_S,
                     f"Is port 5403/tcp of {where} open to every node, and does corosync-qnetd offer TLS there?"),
            ],
            [Step("done", Message("Finish the setup on the QDevice"), self._done, 15.0)],
            undo_steps(self._host),
            f"The QDevice at {where} is set up.",
        )  # fmt: skip

    async def _check(self, run: Run) -> str:
        document = await _whole(self._host, "A QDevice cannot be set up now")
        stored = await self._host.store_read(PATH)
        record = witness_rule.decode(stored.data) if stored is not None else None
        device = device_of(document)
        if device is not None or record is not None:
            raise Conflict("This cluster already has a QDevice. Remove it first.")
        self._algorithm = witness_rule.algorithm_for(len(document.nodes()), self._force)
        self._cluster = document.cluster_name
        for refusal in device_errors(with_device(document, self._invitation.address, self._algorithm)):
            raise Conflict(refusal)
        absent = {node.name for node in document.nodes()} - await self._host.online_nodes()
        if absent:
            raise Conflict(f"All nodes must be online. Offline: {', '.join(sorted(absent))}.")
        await self._programs({node.name for node in document.nodes()}, run)
        return f"OK, {len(document.nodes())} nodes, {self._algorithm}"

    async def _programs(self, nodes: set[str], run: Run) -> None:
        """Each node tells whether it has the programs; one that came a moment ago gets a moment."""
        seen = await self._host.witness_seen()
        while silent := sorted(nodes - seen.keys()):
            run.last_said = f"{silent[0]} did not report whether corosync-qdevice is installed"
            await self._clock.sleep(POLL_S)
            seen = await self._host.witness_seen()
        without = sorted(name for name in nodes if not seen[name].installed)
        if without:
            raise Conflict(
                f"The packages corosync-qdevice and libnss3-tools are required on every node. Missing on: "
                f"{', '.join(without)}."
            )

    def _enroller(self, text: str):  # type: ignore[no-untyped-def]
        async def enrol(run: Run) -> None:
            run.note(invitation=text)
            self._ca, self._bundle = await self._host.enrol(self._invitation, self._cluster)

        return enrol

    async def _commit(self, run: Run) -> None:
        stored = await read_configuration(self._host)
        document = conf.parse(stored.data)
        if witness_rule.algorithm_for(len(document.nodes()), self._force) != self._algorithm:
            raise Conflict("A node was added or removed meanwhile; try again.")
        changed = conf.raise_version(with_device(document, self._invitation.address, self._algorithm))
        rendered = conf.render(changed).encode()
        await self._host.check_configuration(rendered)
        record = WitnessRecord(
            self._record_id, self._invitation.address, self._algorithm, self._cluster, self._ca, self._bundle,
            run.user, self._clock.unix_s(),
        )  # fmt: skip
        run.note(record=record.id)
        await self._host.commit_witness(rendered, stored.digest, witness_rule.encode(record))
        await self._host.cluster_log(f"witness at {record.host} is set up, by {run.user}")

    async def _connect(self, run: Run) -> str:
        began_s = self._clock.monotonic_s()
        while waits := await self._unconnected():
            run.last_said = waits
            await self._clock.sleep(POLL_S)
        return f"OK, after {self._clock.monotonic_s() - began_s:.1f} s"

    async def _unconnected(self) -> str:
        seen, online = await self._host.witness_seen(), await self._host.online_nodes()
        for name in sorted(online):
            if name not in seen or not seen[name].connected:
                said = seen[name].state if name in seen else ""
                return f"{name} is not connected to the QDevice yet{f' ({said})' if said else ''}"
        return "" if await self._host.witness_votes() else "corosync does not count the QDevice's vote yet"

    async def _done(self, run: Run) -> None:
        await self._host.enrolment_done(self._invitation)


class _Removing:
    def __init__(self, host: WitnessHost, clock: Clock) -> None:
        self._host, self._clock = host, clock

    def workflow(self) -> Workflow:
        return Workflow(
            "witness-removal",
            [
                Step("check", Message("Check that the QDevice can be removed"), self._check, 5.0, looks=True),
                Step("commit", Message("Remove the QDevice from the configuration"), self._commit, COMMIT_S),
            ],
            [Step("gone", Message("Wait for all nodes to disconnect from the QDevice"), self._gone, GONE_S)],
            {},
            "The QDevice was removed.",
        )

    async def _check(self, run: Run) -> None:
        document = await _whole(self._host, "The QDevice cannot be removed now")
        if device_of(document) is None and await self._host.store_read(PATH) is None:
            raise NotFound("This cluster has no QDevice.")

    async def _commit(self, run: Run) -> None:
        stored = await read_configuration(self._host)
        document = conf.parse(stored.data)
        rendered = conf.render(conf.raise_version(without_device(document))).encode()
        await self._host.check_configuration(rendered)
        await self._host.commit_witness(rendered, stored.digest, None)
        await self._host.cluster_log(f"the witness is removed, by {run.user}")

    async def _gone(self, run: Run) -> None:
        while asking := [name for name, seen in (await self._host.witness_seen()).items() if seen.state]:
            run.last_said = f"{sorted(asking)[0]} still runs corosync-qdevice"
            await self._clock.sleep(POLL_S)


async def _whole(host: WitnessHost, refusal: str) -> conf.Document:
    stored = await read_configuration(host)
    state = await host.store_state()
    if not state.writable:
        raise NoQuorum(f"{refusal}: {state.reason or 'the cluster has no quorum'}")
    return conf.parse(stored.data)
