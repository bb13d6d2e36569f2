"""The alert service: evaluates the conditions every second, shares them with the other nodes, and sends the
notifications if this node is the sender. The logic is in `cluster/alerts/`.
"""

from __future__ import annotations

import asyncio
import shutil
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache

from cluster.access import user_cfg
from cluster.alerts import conditions, edits, matchers, resolution, routing, settings, templates
from cluster.alerts.condition import Condition
from cluster.alerts.dispatch import Dispatcher, Mark
from cluster.alerts.link_conditions import folded
from cluster.alerts.notification import Notification
from cluster.alerts.quorum_outage import QuorumOutage
from cluster.alerts.retries import Retries, Retry
from cluster.alerts.sender import Sender, has_quorum
from cluster.alerts.usage_conditions import UsageConditions
from cluster.control.alert_requests import AlertOverview, AlertRule
from cluster.errors import Busy, Forbidden, wrong_field
from cluster.events import task_text
from cluster.events.recorded import Recorded
from cluster.formats.key_values import before_comment, read_key_values
from cluster.formats.sections import Section
from cluster.health import releases
from cluster.message import Message, clipped, joined
from cluster.model import AlertState, ClusterState, TaskState
from cluster.node.alerts import usage
from cluster.node.alerts.delivery import Delivery, deliver
from cluster.node.alerts.subjects import Subjects
from cluster.node.guests.config.files import GuestFiles
from cluster.node.lifecycle import NodeService
from cluster.node.options import Options
from cluster.node.proposals import propose
from cluster.node.status.board import Board
from cluster.node.status.messages import AlertsSaid, encode
from cluster.node.store.api_store import ApiStore
from cluster.node.store.local_store import LocalStore
from cluster.node.store.operations import writes
from cluster.replica.tree import AnyOperation
from cluster.replication.records import unchanged
from cluster.store_files.masks import Secrets

LOOK_EVERY_S = 1.0
FACTS_EVERY_S, USAGE_EVERY_S = 60.0, 5.0
LATE_S = 120.0  # how long a one-time condition stays available for sending
SHARED_MAX = 100
TESTS_MAX = 2  # each holds a thread of the default executor until its target responds
MATCHERS_RELEASE = "0.5.0"

_settings_of = lru_cache(maxsize=2)(settings.read)  # read often, and rarely changed


@dataclass(slots=True)
class Passing:
    """A condition that has ended but can still be sent, until `until_s`."""

    condition: Condition
    until_s: float


class Alerting(NodeService):
    """`news` is called when `current` changes. `sources` return the conditions of other services, with kinds from
    `conditions.KINDS`; they are called every second, and must not block. `is_unremedied` delays the resolution of a
    condition that its source may only have forgotten.

    A node with a `removal` notice sends nothing."""

    def __init__(
        self,
        options: Options,
        local_store: LocalStore,
        board: Board,
        say: Callable[[bytes], None],
        state: Callable[[], ClusterState | None],
        certificate_ends_s: Callable[[], float | None],
        record: Callable[[Recorded], None],
        news: Callable[[], None],
        removal: Callable[[], str],
        is_unremedied: Callable[[Condition], bool],
        sources: Sequence[Callable[[], Iterable[Condition]]] = (),
    ) -> None:
        self._options, self._local_store, self._multicast, self._state = options, local_store, say, state
        self._certificate_ends_s, self._record_event, self._news = certificate_ends_s, record, news
        self._new_marks: list[Mark] = []
        self.dispatcher = Dispatcher(self._new_marks.append)
        self._retries, self._is_unremedied = Retries(), is_unremedied
        self._facts = conditions.Facts(0.0)
        self._own: tuple[Condition, ...] = ()
        self._of_peers: dict[int, tuple[Condition, ...]] = {}
        self._passing: list[Passing] = []
        self._outage, self._sender, self._removal = QuorumOutage(), Sender(), removal
        self._guests = GuestFiles(options.name, ApiStore(local_store))
        self._subjects, self._usage = Subjects(self._guests), UsageConditions(options.name)
        self._of_usage: list[Condition] = []
        self.sources: Sequence[Callable[[], Iterable[Condition]]] = (*sources, lambda: self._of_usage)
        self.sending: set[asyncio.Task[None]] = set()
        self._tests: set[asyncio.Task[Delivery]] = set()
        self.current: tuple[AlertState, ...] = ()
        board.subscribe(AlertsSaid, self._received)
        board.member_joined.connect(lambda: self._share(own=True, marks=tuple(self.dispatcher.marks.values())))

    @property
    def settings(self) -> settings.Settings:
        return _settings_of(self._local_store.tree.read(settings.PATH) if self._local_store.is_open else None)

    @property
    def leads(self) -> bool:
        state = self._state()
        return state is not None and self._sender.is_local(state, time.monotonic()) and not self._removal()

    # --- looking ----------------------------------------------------------------------------------------------------

    async def watch(self) -> None:
        facts_s = usage_s = 0.0
        while True:
            now_s = time.time()
            if abs(now_s - facts_s) >= FACTS_EVERY_S:
                facts_s, self._facts = now_s, self._read_facts(now_s)
            if time.monotonic() - usage_s >= USAGE_EVERY_S:
                self.check_usage(usage_s := time.monotonic())
            self.look(now_s)
            await asyncio.sleep(LOOK_EVERY_S)

    async def close(self) -> None:
        for job in (*self.sending, *self._tests):
            job.cancel()
        await asyncio.gather(*self.sending, *self._tests, return_exceptions=True)

    def task(self, state: TaskState) -> None:
        if not state.failed:
            return
        shareable = replace(state, guest_name="", status=clipped(state.detail or state.status, 300))
        sentence = clipped(task_text.sentence(shareable), conditions.SENTENCE_CHARACTERS_MAX)
        self._pass(Condition(f"task-failed/{state.upid}", "task-failed", state.node, sentence, once=True))

    def check_usage(self, monotonic_s: float) -> None:
        state = self._state()
        if state and self._local_store.is_open and (node := state.node(state.local_node)):
            raised = self.dispatcher.current.keys() | self._unresolved()
            readings = usage.readings(node, self._guests)
            self._of_usage = self._usage.update(readings, self.settings, monotonic_s, raised.__contains__)

    def _unresolved(self) -> set[str]:
        return {key for key in self.dispatcher.marks if not self.dispatcher.unsent(key)}

    def look(self, now_s: float) -> None:
        state, current = self._state(), self.settings
        if state is None:
            return
        facts = replace(self._facts, now_s=now_s, of_services=tuple(one for each in self.sources for one in each()))
        own = conditions.conditions(state, facts, current.thresholds, {one.key for one in self._own})
        self.dispatcher.has_quorum, name = has_quorum(state), self._options.name
        is_lost, is_sent = (
            any(one.kind == "quorum-lost" for one in own),
            not self.dispatcher.unsent(f"quorum-lost/{name}"),
        )
        if outage := self._outage.update(name, is_lost, now_s, is_sent=is_sent):
            self._pass(outage)
        self._passing = [one for one in self._passing if one.until_s > now_s]
        own = tuple(one for one in (*own, *(each.condition for each in self._passing)) if not current.is_off(one.kind))
        own = tuple(sorted(own, key=lambda one: one.kind in conditions.NUMEROUS))  # only the first are shared
        if own != self._own:
            self._own = own
            self._share(own=True)
        online = {node.node_id for node in state.nodes if node.online}
        active = {one.key: one for node_id, shared in self._of_peers.items() if node_id in online for one in shared}
        last_known = (one for node in state.nodes if not node.online for one in self._of_peers.get(node.node_id, ()))
        active |= {one.key: one for one in last_known if one.kind == "guest-stray"}  # it may still exist
        active |= {one.key: one for one in own}
        quiet = lambda one: current.is_silenced(one, now_s) or self._may_persist(one, state, now_s)  # noqa: E731
        active = folded(active, [node.name for node in state.nodes])
        if self.leads:
            self.dispatcher.reroute(self._has_target, now_s)
        due = self.dispatcher.step(now_s, self.leads, active, quiet)
        self._share_marks()
        again = self._retries.due(now_s, self.dispatcher.marks)
        self._subjects.follow((one.condition for one in self.dispatcher.current.values()), self._unresolved())
        routes = routing.routed(due, current, self._subjects.of, now_s)
        for work in (*(self._send(*each) for each in routes), *map(self._send_again, again)):
            job = asyncio.get_running_loop().create_task(work)
            self.sending.add(job)
            job.add_done_callback(self.sending.discard)
        if (shown := self._states(now_s)) != self.current:
            self.current = shown
            self._news()

    def _may_persist(self, condition: Condition, state: ClusterState, now_s: float) -> bool:
        """Whether the resolution of an alert that is no longer active must wait."""
        if condition.key in self.dispatcher.current or not self._local_store.is_open:
            return False
        if not self.settings.is_off(condition.kind) and self._is_unremedied(condition):
            return True
        place = self._guests.ids().get(condition.guest) if condition.guest else (condition.node,)
        node, raised_s = state.node(place[0]) if place else None, self.dispatcher.marks[condition.key].time_s
        return resolution.may_persist(condition, node, self.settings, raised_s, now_s)

    def _has_target(self, condition: Condition) -> bool:
        return bool(routing.targets_of(condition, self._subjects.of(condition), self.settings, time.time()))

    def _states(self, now_s: float) -> tuple[AlertState, ...]:
        kept, unsent = self.settings, self.dispatcher.unsent
        return tuple(
            AlertState(
                one.condition.key,
                one.condition.kind,
                one.condition.node,
                one.condition.sentence,
                one.since_s,
                not unsent(one.condition.key),
                kept.is_silenced(one.condition, now_s),
                kept.severity(one.condition.kind),
                one.condition.guest or one.condition.example,
            )
            for one in self.dispatcher.current.values()
        )

    def _pass(self, condition: Condition) -> None:
        self._passing = [*self._passing, Passing(condition, time.time() + LATE_S)][-SHARED_MAX:]

    def _read_facts(self, now_s: float) -> conditions.Facts:
        usage = shutil.disk_usage(self._options.state_dir)
        ends_s = self._certificate_ends_s()
        days = None if ends_s is None else (ends_s - now_s) / 86400
        return conditions.Facts(now_s, 100 * usage.used / max(1, usage.total), days)

    # --- the other nodes --------------------------------------------------------------------------------------------

    def _share(self, own: bool = False, marks: tuple[Mark, ...] = ()) -> None:
        self._multicast(encode(AlertsSaid(self._own[:SHARED_MAX] if own else None, marks)))

    def _share_marks(self) -> None:
        """Those that are new, in one message."""
        if self._new_marks:
            self._share(marks=tuple(self._new_marks))
            self._new_marks.clear()

    def _received(self, node_id: int, shared: AlertsSaid) -> None:
        if node_id == self._local_store.replica.node_id:
            return
        if shared.conditions is not None:
            self._of_peers[node_id] = tuple(
                one for one in shared.conditions[:SHARED_MAX] if one.kind in conditions.KINDS
            )
        self.dispatcher.hear(shared.marks)

    # --- sending ----------------------------------------------------------------------------------------------------

    async def _send(self, notification: Notification, targets: tuple[Section, ...]) -> None:
        results, left = await self._deliver_all(notification, targets)
        arrived, now_s = any(one.arrived for one in results) or not targets, time.time()
        ended = [self.dispatcher.done(send, arrived, now_s, unrouted=not targets) for send in notification.sends]
        if arrived and left:
            self._retries.add(Retry(notification, left), now_s)
        self._share_marks()
        if any(ended):
            severity = self.settings.severity(notification.first.kind) if notification.word == "raised" else "info"
            self._record(notification, notification.word, notification.summary, severity)
        self._record_deliveries(notification, targets, results)

    async def _send_again(self, retry: Retry) -> None:
        results, left = await self._deliver_all(retry.notification, retry.targets)
        is_last = not left or not self._retries.add(replace(retry, targets=left), time.time())
        if is_last or len(left) < len(retry.targets):
            self._record_deliveries(retry.notification, retry.targets, results)

    async def _deliver_all(
        self, notification: Notification, targets: tuple[Section, ...]
    ) -> tuple[list[Delivery], tuple[Section, ...]]:
        """The results, and the targets to retry."""
        results = await asyncio.gather(*(self.deliver(one, self._values(notification)) for one in targets))
        left = (one.left(target) for target, one in zip(targets, results, strict=True))
        return results, tuple(target for target in left if target is not None)

    def _record_deliveries(
        self, notification: Notification, targets: tuple[Section, ...], results: list[Delivery]
    ) -> None:
        pairs, title = list(zip(targets, results, strict=True)), notification.title
        if names := ", ".join(target.name for target, result in pairs if not result.left(target)):
            sentence = Message('Sent the notification "{title}" to {targets}.', title=title, targets=names)
            self._record(notification, "sent", sentence, "info")
        if failures := [joined([target.name, result.answer], ": ") for target, result in pairs if result.left(target)]:
            sentence = Message(
                'Could not send the notification "{title}" to {reasons}', title=title, reasons=joined(failures, "; ")
            )
            self._record(notification, "failed", sentence, "warning")

    def _record(self, notification: Notification, code: str, sentence: str, severity: str) -> None:
        first = notification.first
        self._record_event(
            Recorded(
                "alert",
                f"alert-{code}",
                first.key[:400],
                clipped(sentence, 400),
                severity="error" if severity == "critical" else severity,
                vmid=first.guest or first.example,
            )
        )

    async def deliver(self, target: Section, values: dict[str, str]) -> Delivery:
        """A retry's `target` may be outdated, and the secrets belong to the current address."""
        current = self.settings.find(target.kind, target.name)
        if current and (target.kind == "webhook" or settings.addresses(current) != settings.addresses(target)):
            target = current
        if target.kind in settings.MAIL and not (target := self._addressed(target)).properties["to"]:
            return Delivery(False, Message("No recipient of {target} has an email address.", target=target.name))
        stored = self._local_store.tree.read(settings.SECRETS) if current else None
        named = {templates.SECRET_PREFIX + key: text for key, text in settings.named_secrets_of(target, stored).items()}
        return await asyncio.to_thread(deliver, target, settings.secret_of(target, stored), values | named)

    def _addressed(self, target: Section) -> Section:
        """A mail target with its users' current addresses, and with a sender."""
        read, given = self._local_store.tree.read, target.properties
        users = user_cfg.parse(read(user_cfg.PATH) or b"").users
        of_users = filter(
            settings.is_address, (users[each].email for each in target.listed("to-user") if each in users)
        )
        to = list(dict.fromkeys(filter(None, [*settings.recipients(given.get("to", "")), *of_users])))
        option = before_comment(read_key_values(read("datacenter.cfg") or b"").values.get("email_from", "")).strip()
        if target.kind == "sendmail":  # bounces go to the sender, so it is a recipient too
            to = [each for each in to if not settings.is_program_or_file(each)]
            senders = (each for each in (given.get("from"), option) if each and not settings.is_program_or_file(each))
            given = given | {"from": next(senders, f"root@{self._options.name}")}
        return replace(target, properties=given | {"to": ",".join(to)})

    def _values(self, notification: Notification) -> dict[str, str]:
        one, state = notification.first, self._state()
        name = state.name if state is not None else ""
        title = f"[{name or one.node}] {notification.title}"
        text = notification.text(lambda condition: self._subjects.of(condition).name)
        metadata = self.settings.metadata(one, time.time())
        return {
            "title": title,
            "text": text,
            "message": text,
            "timestamp": str(int(time.time())),
            "matcher-severity": metadata.severity if notification.word == "raised" else "info",
            **{f"fields.{key}": value for key, value in metadata.fields.items()},
            "kind": one.kind,
            "node": one.node,
            "cluster": name,
            "status": "firing" if notification.word == "raised" else "resolved",
            "severity": self.settings.severity(one.kind),
            "vmid": ",".join(
                dict.fromkeys(str(each.condition.guest) for each in notification.sends if each.condition.guest)
            ),
            "word": notification.word,
            "link": self._page(),
        }

    def _page(self) -> str:
        """The URL of this node's Alerts page."""
        address, port = self._options.address, self._options.port
        return f"https://{f'[{address}]' if ':' in address else address}:{port}/datacenter/alerts"

    def _secret(self, target: Section) -> str:
        return settings.secret_of(target, self._local_store.tree.read(settings.SECRETS))

    # --- asked ------------------------------------------------------------------------------------------------------

    def overview(self, hidden: Secrets, may_see: Callable[[int], bool]) -> AlertOverview:
        masked = settings.read(hidden.masked(self._local_store.tree.read(settings.PATH) or b""))
        listed: list[dict[str, str | bool]] = []
        for each in masked.sections:
            if each.kind != settings.MATCHER:
                listed.append(
                    {"type": each.kind, "id": each.name, **each.properties, "secret": bool(self._secret(each))}
                )
            if each in masked.targets and (naming := masked.matchers_of(each)):
                listed[-1]["matchers"] = ",".join(matcher.name for matcher in naming)
        current, unrouted = [], []
        for one in self._states(time.time()):
            subject = self._subjects.of(condition := self.dispatcher.current[one.key].condition)
            current.append(one.named(subject.name) if one.guest and may_see(one.guest) else one)
            if not self._has_target(condition):
                unrouted.append(one.key)
        rules = [self._rule(kind) for kind in conditions.KINDS]
        return {"leads": self.leads, "current": current, "settings": listed, "rules": rules, "unrouted": unrouted}

    def _rule(self, kind: str) -> AlertRule:
        kept = self.settings
        rule = AlertRule(
            id=kind, title=conditions.KINDS[kind], severity=kept.severity(kind), disable=int(kept.is_off(kind))
        )
        if kind in conditions.THRESHOLDS:
            rule["threshold"] = int(kept.thresholds[kind])
        if kind in conditions.DURATIONS:
            rule["duration"] = int(kept.durations[kind])
        return rule

    def _check(self, edit: edits.Edit, user: str) -> None:
        settings.check(section := edit.section)
        matchers.check_total_size(section, self.settings.sections)
        if settings.needs_routing_release(section):
            releases.require(self._state(), releases.ROUTES_ALERTS)
        if settings.needs_matcher_release(section) or edit.named:
            releases.require(self._state(), MATCHERS_RELEASE)
        if pools := section.listed("pool"):
            known = user_cfg.parse(self._local_store.tree.read(user_cfg.PATH) or b"").pools
            if unknown := [each for each in pools if each not in known]:
                raise wrong_field("pool", Message("pool '{pool}' does not exist", pool=unknown[0]))
        if (vmid := section.properties.get("vmid")) and int(vmid) not in self._guests.ids():
            raise wrong_field("vmid", Message("Guest {vmid} does not exist.", vmid=vmid))
        if section.is_on("local") and user != "root@pam":
            raise Forbidden(Message("Only root@pam can allow loopback and link-local addresses for a target."))

    async def test(self, target: Section) -> Delivery:
        """Raises Busy."""
        if len(self._tests) >= TESTS_MAX:
            raise Busy(Message("Other notification tests are running. Try again in a few seconds."))
        text = f"This is a test notification for the target {target.name}, sent by {self._options.name}."
        values = dict.fromkeys(templates.OWN_VALUES, "") | {"title": "Test notification", "text": text, "message": text}
        values |= {"status": "test", "word": "test", "severity": "info", "matcher-severity": "info"}
        job = asyncio.create_task(self.deliver(target, values | {"timestamp": str(int(time.time()))}))
        self._tests.add(job)
        job.add_done_callback(self._tests.discard)
        return await asyncio.shield(job)  # the thread runs on if the caller disconnects

    async def put(self, make: Callable[[edits.Read], edits.Edit], user: str) -> None:
        """Creates or replaces a setting. Raises InvalidInput, Forbidden."""

        def files(read: edits.Read) -> dict[str, bytes]:
            self._check(edit := make(read), user)
            return edits.replaced(read, edit, user)

        await self.write(files, user)

    async def write(self, edit: Callable[[edits.Read], dict[str, bytes]], user: str) -> None:
        def operations() -> list[AnyOperation]:
            tree = self._local_store.tree
            # Both files are guarded, or concurrent changes could pair one's address with the other's secret.
            return [unchanged(tree, settings.PATH), unchanged(tree, settings.SECRETS), *writes(edit(tree.read))]

        await propose(ApiStore(self._local_store), operations, user)
