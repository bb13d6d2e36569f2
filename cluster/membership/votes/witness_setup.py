"""Sets up and removes the witness (QDevice).

One commit writes both the record and the device section, and each node then applies them on its own
(`cluster/node/membership/witness.py`). A rollback reverts that commit and releases the setup token."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Protocol

from cluster.control.membership_requests import Preview
from cluster.corosync import conf
from cluster.corosync.conf.device_edits import device_errors, device_of, with_device, without_device
from cluster.errors import Conflict, NoQuorum, NotFound, PeerError
from cluster.membership.configuration import NO_QUORUM, read_configuration
from cluster.membership.host import BaseHost
from cluster.membership.votes import witness_rule
from cluster.membership.votes.witness_rule import PATH, WitnessInvitation, WitnessRecord, read_invitation
from cluster.membership.workflow.clock import Clock
from cluster.membership.workflow.dry_run import preview
from cluster.membership.workflow.journal import Journal
from cluster.membership.workflow.steps import Run, Step, TaskLog, UndoStep, Workflow, run
from cluster.message import Message, joined
from cluster.model import WitnessSeen
from cluster.replica.machine import CONFIGURATION

POLL_S = 0.2
CHECK_S, ENROL_S, COMMIT_S, CONNECT_S, GONE_S = 20.0, 90.0, 30.0, 30.0, 30.0


class WitnessHost(BaseHost, Protocol):
    """Implemented by `cluster/node/membership/witness_host.py`."""

    async def enrol(self, invitation: WitnessInvitation, cluster: str) -> tuple[bytes, bytes]:
        """Has the witness sign a new key, and returns its CA certificate and the bundle. The token is then locked until
        it is released. Raises PeerError, OutcomeUnknown."""

    async def release_token(self, invitation: WitnessInvitation) -> None: ...

    async def enrolment_done(self, invitation: WitnessInvitation) -> None:
        """Lets the setup program on the witness exit."""

    async def commit_witness(self, document: bytes, expected_digest: str, record: bytes | None) -> None:
        """Commits corosync.conf, writes or deletes the record, and reloads. Raises NoQuorum, Conflict,
        OutcomeUnknown."""

    async def witness_seen(self) -> Mapping[str, WitnessSeen]:
        """The QDevice state of each online node, by name."""

    async def witness_votes(self) -> int:
        """The device's votes that corosync currently counts on this node."""


async def set_up_witness(
    host: WitnessHost, text: str, force: bool, journal: Journal, task: TaskLog, clock: Clock, record_id: str
) -> None:
    """`text` is the line that script/witness printed. Raises InvalidInput, TaskFailed."""
    await run(_SettingUp(host, read_invitation(text), force, clock, record_id).workflow(text), journal, task)


async def preview_set_up(host: WitnessHost, text: str, force: bool, clock: Clock, user: str) -> Preview:
    return await preview(_SettingUp(host, read_invitation(text), force, clock, "").workflow(text), user)


async def preview_removal(host: WitnessHost, clock: Clock, user: str) -> Preview:
    return await preview(_Removing(host, clock).workflow(), user)


async def remove_witness(host: WitnessHost, journal: Journal, task: TaskLog, clock: Clock) -> None:
    await run(_Removing(host, clock).workflow(), journal, task)


def undo_steps(host: WitnessHost) -> dict[str, UndoStep]:
    async def remove_device(facts: Mapping[str, str]) -> str | None:
        record = await witness_rule.read_witness(host)
        configuration = await host.store_read(CONFIGURATION)
        if record is None or configuration is None or record.id != facts.get("record"):
            return ""
        document = conf.raise_version(without_device(conf.parse(configuration.data)))
        await host.commit_witness(conf.render(document).encode(), configuration.digest, None)
        await host.cluster_log(f"the witness at {record.host} was removed again")
        return None

    async def release_token(facts: Mapping[str, str]) -> str | None:
        if "invitation" not in facts:
            return ""
        try:
            await host.release_token(read_invitation(facts["invitation"]))
        except PeerError as error:
            return (
                f"The QDevice could not be notified: {error.message} Run script/witness there again before you retry."
            )
        return None

    return {
        "commit": UndoStep(Message("Remove the QDevice from the configuration"), remove_device),
        "enrol": UndoStep(Message("Release the setup token"), release_token),
    }


class _SettingUp:
    def __init__(
        self, host: WitnessHost, invitation: WitnessInvitation, force: bool, clock: Clock, record_id: str
    ) -> None:
        self._host, self._invitation, self._force, self._clock = host, invitation, force, clock
        self._record_id = record_id
        self._algorithm, self._cluster, self._ca, self._bundle = "", "", b"", b""

    def workflow(self, text: str) -> Workflow:
        host = self._invitation.address
        check = Message("Check that all nodes are online and have the required packages")
        enrol = Message("Request the cluster certificate from {host}", host=host)
        advice = Message(
            "Is port 5403/tcp of {host} open to every node, and does corosync-qnetd offer TLS there?", host=host
        )
        steps = [
            Step("check", check, self._check, CHECK_S, read_only=True),
            Step("enrol", enrol, partial(self._enrol, text), ENROL_S),
            Step("commit", Message("Distribute the certificate and add the QDevice"), self._commit, COMMIT_S),
            Step("connect", Message("Wait for all nodes to connect to the QDevice"), self._connect, CONNECT_S, advice),
        ]
        finishing = [Step("done", Message("Finish the setup on the QDevice"), self._done, 15.0)]
        return Workflow("witness", steps, finishing, undo_steps(self._host), f"The QDevice at {host} is set up.")

    async def _check(self, run: Run) -> str:
        document = await _writable_document(self._host, Message("A QDevice cannot be set up now"))
        record = await witness_rule.read_witness(self._host)
        device = device_of(document)
        if device is not None or record is not None:
            raise Conflict(Message("This cluster already has a QDevice. Remove it first."))
        self._algorithm = witness_rule.algorithm_for(len(document.nodes()), self._force)
        self._cluster = document.cluster_name
        for refusal in device_errors(with_device(document, self._invitation.address, self._algorithm)):
            raise Conflict(refusal)
        absent = {node.name for node in document.nodes()} - await self._host.online_nodes()
        if absent:
            raise Conflict(Message("All nodes must be online. Offline: {names}.", names=", ".join(sorted(absent))))
        await self._check_packages({node.name for node in document.nodes()}, run)
        return f"OK, {len(document.nodes())} nodes, {self._algorithm}"

    async def _check_packages(self, nodes: set[str], run: Run) -> None:
        """Waits for every node to report whether the packages are installed."""
        seen = await self._host.witness_seen()
        while silent := sorted(nodes - seen.keys()):
            run.last_status = f"{silent[0]} did not report whether corosync-qdevice is installed"
            await self._clock.sleep(POLL_S)
            seen = await self._host.witness_seen()
        without = sorted(name for name in nodes if not seen[name].installed)
        if without:
            raise Conflict(
                Message(
                    "The packages corosync-qdevice and libnss3-tools are required on every node. Missing on: {names}.",
                    names=", ".join(without),
                )
            )

    async def _enrol(self, text: str, run: Run) -> None:
        run.note(invitation=text)
        self._ca, self._bundle = await self._host.enrol(self._invitation, self._cluster)

    async def _commit(self, run: Run) -> None:
        stored = await read_configuration(self._host)
        document = conf.parse(stored.data)
        if witness_rule.algorithm_for(len(document.nodes()), self._force) != self._algorithm:
            raise Conflict("A node was added or removed meanwhile; try again.")
        changed = conf.raise_version(with_device(document, self._invitation.address, self._algorithm))
        rendered = conf.render(changed).encode()
        await self._host.check_configuration(rendered)
        record = WitnessRecord(
            self._record_id,
            self._invitation.address,
            self._algorithm,
            self._cluster,
            self._ca,
            self._bundle,
            run.user,
            self._clock.unix_s(),
        )
        run.note(record=record.id)
        await self._host.commit_witness(rendered, stored.digest, witness_rule.encode(record))
        await self._host.cluster_log(f"witness at {record.host} is set up, by {run.user}")

    async def _connect(self, run: Run) -> str:
        began_s = self._clock.monotonic_s()
        while pending := await self._unconnected():
            run.last_status = pending
            await self._clock.sleep(POLL_S)
        return f"OK, after {self._clock.monotonic_s() - began_s:.1f} s"

    async def _unconnected(self) -> str:
        seen, online = await self._host.witness_seen(), await self._host.online_nodes()
        for name in sorted(online):
            if name not in seen or not seen[name].connected:
                state = seen[name].state if name in seen else ""
                return f"{name} is not connected to the QDevice yet{f' ({state})' if state else ''}"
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
                Step("check", Message("Check that the QDevice can be removed"), self._check, 5.0, read_only=True),
                Step("commit", Message("Remove the QDevice from the configuration"), self._commit, COMMIT_S),
            ],
            [Step("gone", Message("Wait for all nodes to disconnect from the QDevice"), self._gone, GONE_S)],
            {},
            "The QDevice was removed.",
        )

    async def _check(self, run: Run) -> None:
        document = await _writable_document(self._host, Message("The QDevice cannot be removed now"))
        if device_of(document) is None and await self._host.store_read(PATH) is None:
            raise NotFound(Message("This cluster has no QDevice."))

    async def _commit(self, run: Run) -> None:
        stored = await read_configuration(self._host)
        document = conf.parse(stored.data)
        rendered = conf.render(conf.raise_version(without_device(document))).encode()
        await self._host.check_configuration(rendered)
        await self._host.commit_witness(rendered, stored.digest, None)
        await self._host.cluster_log(f"the witness is removed, by {run.user}")

    async def _gone(self, run: Run) -> None:
        while running := [name for name, seen in (await self._host.witness_seen()).items() if seen.state]:
            run.last_status = f"{sorted(running)[0]} still runs corosync-qdevice"
            await self._clock.sleep(POLL_S)


async def _writable_document(host: WitnessHost, refusal: str) -> conf.Document:
    stored = await read_configuration(host)
    state = await host.store_state()
    if not state.writable:
        raise NoQuorum(joined([refusal, state.reason or NO_QUORUM], ": "))
    return conf.parse(stored.data)
