"""Join a cluster: ask a member to add this node, install what it gives, become its member, or leave no trace.

`join_plan.py` refuses malformed input at the door. No byte of the password leaves before the peer has shown the pinned
certificate (`cluster/control/peer.py`). From the moment the store is synchronised the join is complete; everything
before is taken back on failure, here and on the peer, whose side is `add_node.py`. How steps run is `steps.py`.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Mapping
from typing import Any

from msgspec.structs import replace

from cluster.control.membership_requests import Preview
from cluster.errors import Conflict, PeerError, PeerRefused
from cluster.health import preflight as judge
from cluster.membership import waiting
from cluster.membership.create import engine_word, local_undo_steps
from cluster.membership.host import Host
from cluster.membership.join import guests as join_guests
from cluster.membership.join import import_content
from cluster.membership.join import peer_response as join_answer
from cluster.membership.join.import_plan import Taken, plan_import
from cluster.membership.join.link_choice import chosen_links
from cluster.membership.join.peer import ANSWER_S, Peers, PeerSession, answered
from cluster.membership.join.plan import JoinPlan
from cluster.membership.join.token_session import signed_in
from cluster.membership.join.undo import Joined, JoinMemory
from cluster.membership.preflight import local as preflight
from cluster.membership.references import guests_in
from cluster.membership.workflow.clock import Clock
from cluster.membership.workflow.dry_run import preview
from cluster.membership.workflow.journal import Journal
from cluster.membership.workflow.steps import Account, Run, Step, UndoStep, Workflow, run
from cluster.message import Message
from cluster.model import Link

API_VERSION, API_VERSION_MIN = 1, 0
QUEUE_S, ASK_AGAIN_S = 300.0, 1.0  # how long this node waits while others join before it
QUORATE_S = 90.0
SYNCHRONISED_S = 120.0

_NETWORK_ADVICE = (
    "Check that the nodes reach each other on every link: UDP ports 5405 to 5412, no firewall between, the same MTU."
)


async def join(
    host: Host, plan: JoinPlan, peers: Peers, memory: JoinMemory, journal: Journal, account: Account, clock: Clock
) -> None:
    """Raises TaskFailed; then this node is stand-alone as before and the cluster no longer lists it. `memory` learns
    what the node was before."""
    await run(_Joining(host, plan, peers, clock, memory).workflow(), journal, account)


async def preview_join(host: Host, plan: JoinPlan, peers: Peers, user: str, clock: Clock) -> Preview:
    """Signs in on the peer and asks it what it is; nothing is changed there either."""
    return await preview(_Joining(host, plan, peers, clock).workflow(), user)


def undo_steps(host: Host, peers: Peers, *, at_start: bool = False) -> dict[str, UndoStep]:
    """How each step of joining is taken back, from the journal's facts. `at_start`: the daemon is only starting, and
    starts the engine of a former cluster by itself."""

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
        "stop": UndoStep(Message("Start {host} again", host=engine_word(host)), start_former_engine),
        **local_undo_steps(host),
    }


class _Joining:
    """One join under way; what one step learns and a later one needs."""

    def __init__(self, host: Host, plan: JoinPlan, peers: Peers, clock: Clock, memory: JoinMemory | None = None):
        self._host, self._plan, self._peers, self._memory, self._clock = host, plan, peers, memory, clock
        self._links = plan.links
        self._session: PeerSession
        self._cluster: join_answer.PeerCluster
        self._reply: Any = None
        self._addition: join_answer.Addition
        self._own: dict[str, bytes] = {}
        self._running: frozenset[int] = frozenset()
        self._imported: Mapping[str, bytes] = {}
        self._joined: Joined

    def workflow(self) -> Workflow:
        host, peer = self._host, self._plan.hostname
        word = engine_word(host)
        return Workflow(
            "join",
            [
                Step("check", Message("Check this node"), self._check, 30.0, looks=True),
                Step("sign-in", f"Send the join token to {peer}" if self._plan.token else f"Sign in on {peer}",
                     self._sign_in, ANSWER_S, looks=True),
                Step("versions", Message("Compare versions and links"), self._compare, 2 * ANSWER_S, looks=True),
                Step("content", Message("Plan the import of this node's configuration"), self._plan_content, 60.0,
                     looks=True),
                Step("addition", Message("Register this node with {peer}", peer=peer), self._request, QUEUE_S + 2 * ANSWER_S),
                Step("answer", Message("Verify the cluster's response"), self._check_answer, 30.0),
                Step("stop", Message("Make sure that {word} is stopped", word=word), self._stop, 30.0),
                Step("backup", Message("Back up this node's configuration"), self._backup, 60.0),
                Step("configuration", Message("Write the cluster key and corosync.conf"), self._install, 15.0),
                Step("store", Message("Reset the configuration store"), self._adopt, 30.0),
                Step("engine", Message("Start {word}", word=word), self._start, 45.0),
                Step("quorum", Message("Wait for quorum"), self._quorate, QUORATE_S + 5, _NETWORK_ADVICE),
                Step("synchronise", Message("Synchronize the cluster configuration"), self._synchronise, SYNCHRONISED_S + 5),
            ],
            [
                Step("import", Message("Import this node's configuration"), self._import, 60.0,
                     "Its previous configuration is in the backup."),
                Step("certificate", Message("Issue this node's certificate"), self._certify, 60.0,
                     "The daemon retries automatically; the join is complete."),
                Step("settle", Message("Clean up"), self._settle, 15.0),
            ],
            undo_steps(host, self._peers),
            f"{host.name} is now a member of the cluster.",
            {"node": host.name, "peer": peer, "fingerprint": self._plan.fingerprint},
        )  # fmt: skip

    # --- before anything is touched -----------------------------------------------------------------------------------

    async def _check(self, run: Run) -> None:
        findings = await preflight.inspect_join(self._host, self._plan.links)
        if self._plan.brings:  # then guests get other numbers where theirs are taken
            findings = [one for one in findings if one.code not in ("guests-present", "content-replaced")]
        preflight.settle_findings(findings, run, self._plan.force)

    async def _sign_in(self, run: Run) -> None:
        self._session = await signed_in(self._plan, self._peers, self._clock)

    async def _compare(self, run: Run) -> str:
        theirs = await self._their_version()
        self._check_clocks()
        if theirs < API_VERSION_MIN:
            raise Conflict(
                Message("The cluster runs an older version that this node cannot join. Update the cluster first.")
            )
        self._cluster = join_answer.read_join_information(await self._join_information(), self._plan.fingerprint)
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
        if self._host.name in self._cluster.nodes and not self._plan.force:
            run.say(f"The cluster already lists a node named {self._host.name}.")
        count = len(self._cluster.nodes)
        return f"OK, cluster {self._cluster.name} of {count} {'node' if count == 1 else 'nodes'}"

    def _check_clocks(self) -> None:
        """Members take no question of a node whose clock is far from theirs, so its store would never come."""
        ahead_s = self._session.ahead_s
        found = judge.about_clocks([(self._plan.hostname, ahead_s)] if ahead_s is not None else [])
        for one in found:
            if one.severity == "error":
                raise Conflict(f"{one.sentence} {one.advice}")

    async def _their_version(self) -> int:
        try:
            return join_answer.read_api_version(await self._session.get("/cluster/config/apiversion"))
        except PeerRefused:
            return 0  # from before there was a version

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
        """Told before anything is asked for; made anew once the cluster's store is here."""
        await self._read_own()
        if not self._own:
            return "there is none"
        if not self._plan.brings and not self._to_import(Taken()):
            return f"OK, all {len(self._own)} files are kept in the backup"
        theirs = await self._what_is_taken(run)
        plan = plan_import(self._to_import(theirs), self._host.name, theirs)
        if not self._plan.brings:
            run.say(
                Message(
                    "Only running and adopted guests are imported. The rest stays in the backup of this node's store."
                )
            )
        for row in plan.rows:
            run.say(f"{row.path}{f' ({row.what})' if row.what else ''}: {row.becomes}. {row.sentence}")
        return None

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

    async def _what_is_taken(self, run: Run) -> Taken:
        try:
            return import_content.read_taken(await self._session.get("/cluster/config/join/taken"))
        except PeerRefused:
            run.say("The cluster's contents are not known yet: names and IDs are kept unless the cluster uses them.")
            return Taken()

    # --- the cluster's side -------------------------------------------------------------------------------------------

    async def _request(self, run: Run) -> None:
        plan = self._plan
        params: dict[str, Any] = {f"link{link.number}": _link_string(link) for link in self._links}
        params |= {"nodeid": plan.node_id, "votes": plan.votes, "force": plan.force or None, "apiversion": API_VERSION}
        end_s, said = self._clock.monotonic_s() + QUEUE_S, ""
        while True:
            asked = self._session.post(f"/cluster/config/nodes/{self._host.name}", **params)
            try:
                self._reply = await answered(asyncio.ensure_future(asked), run)
                return
            except PeerRefused as refusal:
                if "place" not in refusal.fields or self._clock.monotonic_s() > end_s:
                    raise
                if refusal.message != said:
                    run.say(f"Waiting: {refusal.message}")
                    said = refusal.message
            await self._clock.sleep(ASK_AGAIN_S)
            self._cluster = join_answer.read_join_information(await self._join_information(), plan.fingerprint)

    async def _check_answer(self, run: Run) -> None:
        if "undo_token" not in run.facts:
            raise PeerError("The peer does not support undoing a join. Is it a Quire node?")
        self._addition = join_answer.read_addition(self._reply, self._cluster, self._host.name, self._links)
        for line in self._addition.warnings:
            run.warn(f"cluster: {line}")
        await self._host.check_configuration(self._addition.conf)

    # --- this node's side ---------------------------------------------------------------------------------------------

    async def _stop(self, run: Run) -> None:
        """With force, a former cluster's engine may run."""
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
        await waiting.until_quorate(self._host, self._addition.nodes, run, self._clock, QUORATE_S)

    async def _synchronise(self, run: Run) -> None:
        await waiting.until_synchronised(self._host, run, self._clock, SYNCHRONISED_S)
        if self._own:  # a join token does not reveal the cluster's IDs earlier, and the join can still be undone here
            self._imported = self._to_import(await import_content.what_is_taken(self._host))

    async def _import(self, run: Run) -> str | None:
        if not self._imported:
            return "nothing to do"
        plan = await import_content.bring(self._host, self._imported)
        same_ids = guests_in(plan.files.keys() & self._own.keys())
        self._remember(replace(self._joined, guests=self._running | same_ids))
        counts = Counter(row.becomes for row in plan.rows)
        return "OK, " + ", ".join(f"{number} {word}" for word, number in counts.items())

    async def _certify(self, run: Run) -> str:
        return f"OK, fingerprint {await self._host.refresh_certificate()}"

    async def _settle(self, run: Run) -> None:
        await self._host.settle()
        await self._host.cluster_log(f"{self._host.name} joined the cluster {self._addition.cluster_name}")


def _link_string(link: Link) -> str:
    return link.address if link.priority is None else f"{link.address},priority={link.priority}"
