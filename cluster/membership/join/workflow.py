"""Joins a cluster: a member adds this node, which then installs the cluster's configuration and synchronizes.

The join is complete once the store is synchronized. An earlier failure is rolled back here and on the peer."""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import Any

from msgspec.structs import replace

from cluster.control.membership_requests import Preview
from cluster.corosync import conf
from cluster.deadline import time_limit
from cluster.errors import Conflict, PeerError, PeerRefused, QuireError
from cluster.health import preflight as checks
from cluster.membership import ceph, create, roles, waiting
from cluster.membership.create import engine_word
from cluster.membership.host import Host
from cluster.membership.join import guests as join_guests
from cluster.membership.join import import_content, peer_response
from cluster.membership.join.import_plan import ImportPlan, plan_import
from cluster.membership.join.in_use import Taken
from cluster.membership.join.link_choice import chosen_links
from cluster.membership.join.peer import ANSWER_S, Peers, PeerSession, await_addition
from cluster.membership.join.plan import JoinPlan
from cluster.membership.join.token_session import signed_in
from cluster.membership.join.undo import Joined, JoinMemory
from cluster.membership.preflight import local as preflight
from cluster.membership.references import guests_in, own_paths
from cluster.membership.tree_change import TreeChange
from cluster.membership.workflow.clock import Clock
from cluster.membership.workflow.dry_run import preview
from cluster.membership.workflow.journal import Journal
from cluster.membership.workflow.steps import Run, Step, TaskLog, UndoStep, Workflow, run
from cluster.message import Message, joined
from cluster.model import Link

API_VERSION, API_VERSION_MIN = 1, 0
QUEUE_S, POLL_S = 300.0, 1.0  # how long this node waits while others join before it
QUORATE_S = 90.0
SYNCHRONISED_S = 120.0

ADDITION_S = QUEUE_S + 2 * ANSWER_S

Prepare = Callable[[], Awaitable[None]]

_IMPORT_ADVICE = "Its previous configuration is in the backup."
_CERTIFICATE_ADVICE = "The daemon retries automatically; the join is complete."
_NETWORK_ADVICE = Message(
    "Check that the nodes reach each other on every link: UDP ports 5405 to 5412, no firewall between, the same MTU."
)


async def join(
    host: Host,
    plan: JoinPlan,
    peers: Peers,
    memory: JoinMemory,
    journal: Journal,
    task: TaskLog,
    clock: Clock,
    prepare: Prepare | None = None,
) -> None:
    """On failure, raises TaskFailed; this node is then standalone and the cluster no longer lists it.

    `prepare` runs before the addition, unless the cluster lists an installation of this name, which may be alive."""
    await run(_Joining(host, plan, peers, clock, memory, prepare).workflow(), journal, task)


async def preview_join(host: Host, plan: JoinPlan, peers: Peers, user: str, clock: Clock) -> Preview:
    """Signs in on the peer, but changes nothing there either."""
    return await preview(_Joining(host, plan, peers, clock).workflow(), user)


def undo_steps(host: Host, peers: Peers, *, at_start: bool = False) -> dict[str, UndoStep]:
    """With `at_start` the daemon is starting, and starts the previous cluster's engine itself."""

    async def withdraw(facts: Mapping[str, str]) -> str | None:
        if facts.get("refused"):
            return ""
        if "undo_token" not in facts:
            return (
                f"{facts['peer']} did not respond and may have added this node; if so, it removes the node again "
                "within a few minutes."
            )
        peer = peers(facts["peer"], facts["fingerprint"])
        params = {"undo_token": facts["undo_token"]}
        await peer.call("POST", f"/cluster/config/nodes/{facts['node']}/undo", params)
        return None

    async def start_former_engine(facts: Mapping[str, str]) -> str | None:
        if "engine_ran" not in facts or at_start:
            return ""
        await host.start_engine()
        return None

    return {
        "addition": UndoStep(
            Message("Undo the join on the peer"),
            withdraw,
            f"The peer may still list {host.name}: it automatically removes a node that never came online, and this "
            "node retries when its daemon starts.",
        ),
        "stop": UndoStep(Message("Start {engine} again", engine=engine_word(host)), start_former_engine),
        **create.undo_steps(host),
    }


class _Joining:
    def __init__(
        self,
        host: Host,
        plan: JoinPlan,
        peers: Peers,
        clock: Clock,
        memory: JoinMemory | None = None,
        prepare: Prepare | None = None,
    ):
        self._host, self._plan, self._peers, self._memory, self._clock = host, plan, peers, memory, clock
        self._links, self._prepare = plan.links, prepare
        self._session: PeerSession
        self._cluster: peer_response.PeerCluster
        self._reply: Any = None
        self._addition: peer_response.Addition
        self._own: dict[str, bytes] = {}
        self._running: frozenset[int] = frozenset()
        self._imported: Mapping[str, bytes] = {}
        self._reported: set[str] = set()
        self._raised_version = 0
        self._joined: Joined

    def workflow(self) -> Workflow:
        host, peer = self._host, self._plan.hostname
        engine = engine_word(host)
        sign_in = (
            Message("Send the join token to {peer}", peer=peer)
            if self._plan.token
            else Message("Sign in on {peer}", peer=peer)
        )
        retirement = [
            Step(
                "dead",
                Message("Check that the old node is dead"),
                partial(self._retire, dry_run=True),
                ANSWER_S,
                read_only=True,
            ),
            Step("retirement", Message("Retire the old installation"), self._retire, 2 * ANSWER_S),
        ]
        steps = [
            Step("check", Message("Check this node"), self._check, 30.0, read_only=True),
            Step("sign-in", sign_in, self._sign_in, ANSWER_S, read_only=True),
            Step("versions", Message("Compare versions and links"), self._compare, 2 * ANSWER_S, read_only=True),
            Step(
                "content",
                Message("Plan the import of this node's configuration"),
                self._plan_content,
                60.0,
                read_only=True,
            ),
            *(retirement if self._plan.replaces else ()),
            Step("addition", Message("Register this node with {peer}", peer=peer), self._request, ADDITION_S),
            Step("answer", Message("Verify the cluster's response"), self._check_answer, 30.0),
            Step("stop", Message("Make sure that {engine} is stopped", engine=engine), self._stop, 30.0),
            Step("backup", Message("Back up this node's configuration"), self._backup, 60.0),
            Step("configuration", Message("Write the cluster key and corosync.conf"), self._install, 15.0),
            Step("store", Message("Reset the configuration store"), self._adopt, 30.0),
            Step("engine", Message("Start {engine}", engine=engine), self._start, 45.0),
            Step("quorum", Message("Wait for quorum"), self._quorate, QUORATE_S + 5, _NETWORK_ADVICE),
            Step("synchronise", Message("Synchronize the cluster configuration"), self._sync, SYNCHRONISED_S + 5),
        ]
        if self._plan.witness:
            steps.append(Step("role", Message("Make this node a witness node"), self._set_role, 30.0))
        finishing = [
            Step("import", Message("Import this node's configuration"), self._import, 60.0, _IMPORT_ADVICE),
            Step("certificate", Message("Issue this node's certificate"), self._certify, 60.0, _CERTIFICATE_ADVICE),
            Step("settle", Message("Clean up"), self._settle, 15.0),
        ]
        facts = {"node": host.name, "peer": peer, "fingerprint": self._plan.fingerprint}
        done = f"{host.name} is now a member of the cluster."
        return Workflow("join", steps, finishing, undo_steps(host, self._peers), done, facts)

    async def _check(self, run: Run) -> None:
        if self._plan.witness and guests_in(own_paths(await self._host.store_paths(), self._host.name)):
            raise Conflict(Message("A witness node runs no guests. Delete this node's guests, or join as a full node."))
        if self._plan.replaces and guests_in(await self._host.store_paths()):
            raise Conflict(
                Message("A host with guests cannot replace a node. Delete them, or join under another name.")
            )
        findings = await preflight.inspect_join(self._host, self._plan.links)
        if self._plan.brings:  # the import renumbers guests whose IDs are in use
            findings = [one for one in findings if one.code not in ("guests-present", "content-replaced")]
        preflight.settle_findings(findings, run, self._plan.force)

    async def _sign_in(self, run: Run) -> None:
        self._session = await signed_in(self._plan, self._peers, self._clock)

    async def _compare(self, run: Run) -> str:
        theirs = await self._peer_version()
        self._check_clocks()
        if theirs < API_VERSION_MIN:
            raise Conflict(
                Message("The cluster runs an older version that this node cannot join. Update the cluster first.")
            )
        self._cluster = peer_response.read_join_information(await self._join_information(), self._plan.fingerprint)
        await self._check_ceph()
        if not self._links:
            self._links = await chosen_links(self._host, self._cluster.links)
            preflight.settle_findings(await preflight.inspect_links(self._host, self._links), run, self._plan.force)
        if {link.number for link in self._links} != self._cluster.links.keys():
            wanted = ", ".join(str(number) for number in sorted(self._cluster.links))
            raise Conflict(
                Message(
                    "The cluster {name} uses the links {wanted}: give an address for each of them.",
                    name=self._cluster.name,
                    wanted=wanted,
                )
            )
        if self._host.name in self._cluster.nodes and not (self._plan.force or self._plan.replaces):
            run.log(f"The cluster already lists a node named {self._host.name}.")
            run.log("If this host was reinstalled, join with the option to replace that node.")
        elif self._host.name in self._cluster.nodes and not self._plan.replaces:
            run.log(
                "A forced join does not lock out an earlier installation. If one exists, rotate the keys afterwards."
            )
        count = len(self._cluster.nodes)
        return f"OK, cluster {self._cluster.name} of {count} {'node' if count == 1 else 'nodes'}"

    async def _check_ceph(self) -> None:
        if is_survivor := await ceph.is_survivor(self._host):
            await ceph.check_same_cluster(self._host, self._session)
        if self._plan.witness or (self._plan.force and not (is_survivor or await self._is_rejoining())):
            await ceph.check_unused(self._host, self._host.name)

    async def _is_rejoining(self) -> bool:
        return self._host.name in self._cluster.nodes and await self._host.configured_cluster() == self._cluster.name

    def _check_clocks(self) -> None:
        """Members reject requests from a node whose clock is far off, so its store would never synchronize."""
        ahead_s = self._session.ahead_s
        found = checks.about_clocks([(self._plan.hostname, ahead_s)] if ahead_s is not None else [])
        for one in found:
            if one.severity == "error":
                raise Conflict(joined([one.sentence, one.advice]))

    async def _peer_version(self) -> int:
        try:
            return peer_response.read_api_version(await self._session.get("/cluster/config/apiversion"))
        except PeerRefused:
            return 0  # the peer predates API versions

    async def _join_information(self) -> Any:
        try:
            return await self._session.get("/cluster/config/join")
        except PeerRefused as error:
            if "not in a cluster" in error.message.lower():
                raise Conflict(
                    Message("{hostname} is not in a cluster. Create one there first.", hostname=self._plan.hostname)
                ) from error
            raise

    async def _plan_content(self, run: Run) -> str | None:
        await self._read_own()
        if not self._own:
            return "there is none"
        if not self._plan.brings and not self._to_import(Taken()):
            return f"OK, all {len(self._own)} files are kept in the backup"
        theirs = await self._content_in_use(run)
        plan = plan_import(self._to_import(theirs), self._host.name, theirs)
        if not self._plan.brings:
            run.log("Only running and adopted guests are imported. The rest stays in the backup of this node's store.")
        self._report(run, plan)
        return None

    def _report(self, run: Run, plan: ImportPlan) -> None:
        """Skips the lines of an earlier plan. With a join token, conflicts only appear during the import."""
        rows = [f"{row.path}{f' ({row.what})' if row.what else ''}: {row.becomes}. {row.sentence}" for row in plan.rows]
        for lines, write in ((plan.warnings, run.warn), ([*plan.notes, *rows], run.log)):
            for line in lines:
                if line not in self._reported:
                    write(line)
            self._reported.update(lines)

    async def _read_own(self) -> None:
        self._own, self._running = await import_content.own_files(self._host), await self._host.running_machines()

    def _to_import(self, theirs: Taken) -> Mapping[str, bytes]:
        """Raises Conflict if the cluster has the ID of a running guest."""
        if self._plan.brings:
            join_guests.check_ids(self._running, theirs)
            return self._own
        files = join_guests.essential_files(self._own, self._host.name, self._running, theirs)
        join_guests.check_ids(self._running & guests_in(files), theirs)
        return files

    async def _content_in_use(self, run: Run) -> Taken:
        try:
            return import_content.read_taken(await self._session.get("/cluster/config/join/taken"))
        except PeerRefused:
            run.log("The cluster's contents are not known yet: names and IDs are kept unless the cluster uses them.")
            return Taken()

    async def _retire(self, run: Run, *, dry_run: bool = False) -> None:
        """This step is not rolled back. Repeating the replacement continues after it."""
        links = {f"link{link.number}": _link_string(link) for link in self._links}
        path = f"/cluster/config/nodes/{self._host.name}/retire"
        await self._session.post(path, address=self._host.address, dry_run=dry_run, **links)
        if not dry_run:
            run.log("The cluster keeps the node's guests and settings. If a later step fails, repeat the replacement.")
            await self._sign_in(run)  # the ticket key has changed
            self._cluster = peer_response.read_join_information(await self._join_information(), self._plan.fingerprint)

    async def _request(self, run: Run) -> None:
        plan = self._plan
        if self._prepare and (plan.replaces or self._host.name not in self._cluster.nodes):
            await self._prepare()
        params: dict[str, Any] = {f"link{link.number}": _link_string(link) for link in self._links}
        force = plan.force or plan.replaces
        params |= {"nodeid": plan.node_id, "votes": plan.votes, "force": force or None, "apiversion": API_VERSION}
        end_s, logged = self._clock.monotonic_s() + QUEUE_S, ""
        while True:
            request = self._session.post(f"/cluster/config/nodes/{self._host.name}", **params)
            try:
                self._reply = await await_addition(asyncio.ensure_future(request), run)
                return
            except PeerRefused as refusal:
                if "place" not in refusal.fields or self._clock.monotonic_s() > end_s:
                    raise
                if refusal.message != logged:
                    run.log(f"Waiting: {refusal.message}")
                    logged = refusal.message
            await self._clock.sleep(POLL_S)
            self._cluster = peer_response.read_join_information(await self._join_information(), plan.fingerprint)

    async def _check_answer(self, run: Run) -> None:
        if "undo_token" not in run.facts:
            raise PeerError("The peer does not support undoing a join. Is it a Quire node?")
        self._addition = peer_response.read_addition(self._reply, self._cluster, self._host.name, self._links)
        for line in self._addition.warnings:
            run.warn(f"cluster: {line}")
        await self._host.check_configuration(self._addition.conf)

    async def _stop(self, run: Run) -> None:
        """In a forced join, the previous cluster's engine may be running."""
        if not (await self._host.engine_status()).stopped:
            run.note(engine_ran="yes")
            await self._host.stop_engine()

    async def _backup(self, run: Run) -> str:
        await self._read_own()  # again: the join may have waited for minutes
        name = await self._host.backup_store()
        run.note(backup=name)
        addition, now_s = self._addition, int(self._clock.unix_s())
        self._remember(Joined(name, now_s, addition.cluster_name, addition.uuid, self._running))
        return f"OK, {name}"

    def _remember(self, joined: Joined) -> None:
        self._joined = joined
        if self._memory is not None:
            self._memory.keep(joined)

    async def _install(self, run: Run) -> None:
        await self._host.install_configuration(self._addition.conf, self._addition.key)

    async def _adopt(self, run: Run) -> None:
        await self._host.adopt_cluster(self._addition.uuid)

    async def _start(self, run: Run) -> None:
        await self._host.start_engine()

    async def _quorate(self, run: Run) -> None:
        await waiting.until_quorate(self._host, self._addition.nodes, run, self._clock, QUORATE_S, self._follow_version)

    async def _follow_version(self) -> None:
        """corosync exits when it meets a higher version, which another change may have made since the addition."""
        with contextlib.suppress(QuireError, TimeoutError):
            async with time_limit(waiting.REMEDY_EVERY_S):
                cluster = peer_response.read_join_information(await self._join_information(), self._plan.fingerprint)
            document = conf.parse(self._addition.conf)
            if cluster.config_version > max(document.config_version, self._raised_version):
                text = conf.render(conf.with_version(document, cluster.config_version))
                await self._host.install_configuration(text.encode(), self._addition.key)
                self._raised_version = cluster.config_version

    async def _sync(self, run: Run) -> None:
        await waiting.until_synchronised(self._host, run, self._clock, SYNCHRONISED_S)
        if self._own:  # a join token does not reveal the cluster's IDs earlier, and the join can still be undone here
            self._imported = self._to_import(await import_content.content_in_use(self._host))

    async def _set_role(self, run: Run) -> None:
        await self._host.store_clean(TreeChange(written={roles.witness_path(self._host.name): b""}))

    async def _import(self, run: Run) -> str | None:
        if not self._imported:
            return "nothing to do"
        plan = await import_content.bring(self._host, self._imported)
        self._report(run, plan)
        same_ids = guests_in(plan.files.keys() & self._own.keys())
        self._remember(replace(self._joined, guests=self._running | same_ids))
        counts = Counter(row.becomes for row in plan.rows)
        return "OK, " + ", ".join(f"{number} {engine}" for engine, number in counts.items())

    async def _certify(self, run: Run) -> str:
        return f"OK, fingerprint {await self._host.refresh_certificate()}"

    async def _settle(self, run: Run) -> None:
        await self._host.settle()
        if self._raised_version:  # the store has the content of that version
            await self._host.activate_configuration()
        await self._host.cluster_log(f"{self._host.name} joined the cluster {self._addition.cluster_name}")


def _link_string(link: Link) -> str:
    return link.address if link.priority is None else f"{link.address},priority={link.priority}"
