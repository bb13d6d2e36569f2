"""Edits the HA resources, rules and fence devices, and queues commands for the master."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping

from cluster.availability import fence_options, groups, master, resources, rules
from cluster.availability.affinities import affinities
from cluster.availability.files import COMMANDS, Files
from cluster.availability.inputs import Inputs
from cluster.availability.placement import Blocker
from cluster.conflicts import TRIES
from cluster.control.availability_requests import missing_resource
from cluster.errors import Busy, Conflict, NotFound, wrong_field
from cluster.message import Message
from cluster.node.availability import fence_devices
from cluster.node.guests.config.files import GuestFiles, Store
from cluster.node.proposals import check_digest, propose
from cluster.replica.operations import AnyOperation

COMMANDS_MAX = 1000
Values = Mapping[str, str | None]


class Editor:
    def __init__(
        self,
        files: Files,
        store: Store,
        guests: GuestFiles,
        nodes: Callable[[], list[str]],
        inputs: Callable[[], Inputs],
    ) -> None:
        self._files, self._store, self._guests, self._nodes, self._inputs = files, store, guests, nodes, inputs

    def sid(self, text: str) -> str:
        """Resolve `100` or `vm:100` to the ID of a resource or guest. Raises NotFound, InvalidInput."""
        kind, _, number = text.strip().lower().rpartition(":")
        if kind not in ("", *resources.KINDS) or not (number.isascii() and number.isdecimal()) or len(number) > 9:
            raise wrong_field("sid", "Must be like vm:100, ct:101 or 100.")
        candidates = [f"{each}:{int(number)}" for each in ([kind] if kind else resources.KINDS)]
        existing = [each for each in candidates if self._files.owner(each)]
        found = existing or [each for each in candidates if each in self._files.resources]
        if not found:
            raise missing_resource(text)
        return found[0]

    def resource(self, text: str) -> str:
        if (sid := self.sid(text)) not in self._files.resources:
            raise missing_resource(sid)
        return sid

    async def add_resource(self, text: str, values: Values, user: str) -> None:
        def edit() -> list[AnyOperation]:
            try:
                sid = self.sid(text)
            except NotFound:
                raise NotFound(f"resource '{text}' does not exist in cluster") from None
            if sid in self._files.resources:
                raise Conflict(f"resource ID '{sid}' already defined")
            if self._guests.settings(resources.guest_of(sid)).get("template") == "1":
                raise Conflict(Message("A template cannot be managed by HA."))
            return self._with_settings(sid, values)

        await self._change(edit, user)

    async def change_resource(self, text: str, values: Values, user: str, digest: str = "", command: str = "") -> None:
        def edit() -> list[AnyOperation]:
            check_digest(self._files.read(resources.PATH), digest)
            sid, queue = self.resource(text), list(self._files.commands)
            if values.get("state") in ("started", "enabled"):  # an earlier stop must not override this start
                queue = [each for each in queue if each.split()[:2] != ["stop", sid]]
            queue += [command] if command else []
            is_same = tuple(queue) == self._files.commands
            return [*self._with_settings(sid, values), *(() if is_same else self._write_commands(queue))]

        await self._change(edit, user)

    async def remove_resource(self, text: str, user: str, *, purge: bool = True) -> None:
        """Also removes it from its group, and with `purge` from its other rules."""

        def edit() -> list[AnyOperation]:
            sid, rules_cfg = self.resource(text), self._files.read(rules.PATH)
            remaining = rules.without_resource(rules_cfg, sid) if purge else groups.with_member(rules_cfg, sid, None)
            operations = self._with_resource(sid, None)
            return operations if remaining == rules_cfg else [*operations, *self._files.replace(rules.PATH, remaining)]

        await self._change(edit, user)

    def _with_resource(self, sid: str, values: Values | None) -> list[AnyOperation]:
        return self._files.replace(resources.PATH, resources.changed(self._files.read(resources.PATH), sid, values))

    def _with_settings(self, sid: str, values: Values) -> list[AnyOperation]:
        """A new `group` also changes the rules, and `failback` if either group has `nofailback`."""
        if "group" not in values:
            return self._with_resource(sid, values)
        data, name, values = self._files.read(rules.PATH), values["group"], {**values, "group": None}
        if (old := groups.memberships(data).get(sid)) == name:
            return self._with_resource(sid, values)
        data = groups.with_member(data, sid, name)
        if name:
            self._check_conflicts(rules.parse(data)[0], rules.GROUP_PREFIX + name, "group")
        for each, failback in ((name, "0"), (old, None)):
            if each and groups.find(data, each).nofailback and values.get("failback") is None:
                values["failback"] = failback
        return [*self._with_resource(sid, values), *self._files.replace(rules.PATH, data)]

    async def change_group(self, name: str, verb: str, values: Values, user: str, digest: str = "") -> None:
        def edit() -> list[AnyOperation]:
            check_digest(data := self._files.read(rules.PATH), digest)
            old = None if verb == "add" else groups.find(data, name)
            if old is None and self._is_defined(rules.GROUP_PREFIX + name):
                raise Conflict(f"ha group ID '{name}' already defined")
            if old and verb == "remove":
                if old.members:
                    raise Conflict(f"ha group is used by service '{old.members[0]}'")
                return self._files.replace(rules.PATH, groups.changed(data, name, None))
            new = groups.find(data := groups.changed(data, name, values), name)
            self._check_nodes(new.node_names, old.node_names if old else ())
            self._check_conflicts(rules.parse(data)[0], rules.GROUP_PREFIX + name, "nodes")
            return self._with_rules(data)

        await self._change(edit, user)

    def _with_rules(self, new: bytes) -> list[AnyOperation]:
        """Also sets `failback` of the resources to which a group's `nofailback` begins or ceases to apply."""
        before, after = map(groups.without_failback, (self._files.read(rules.PATH), new))
        data = self._files.read(resources.PATH)
        for sid in (changed := self._files.resources.keys() & (before ^ after)):
            data = resources.changed(data, sid, {"failback": "0" if sid in after else None})
        return [*self._files.replace(rules.PATH, new), *(self._files.replace(resources.PATH, data) if changed else ())]

    def _is_defined(self, rule: str) -> bool:
        group_rules = (rules.GROUP_PREFIX + each for each in groups.parse(self._files.read(rules.PATH)))
        return rule in {*group_rules, *(each.name for each in self._files.rules)}

    async def change_rule(self, name: str, verb: str, type_: str, values: Values, user: str, digest: str = "") -> None:
        """Refuses a rule that contradicts others."""

        def edit() -> list[AnyOperation]:
            check_digest(self._files.read(rules.PATH), digest)
            old = next((each for each in self._files.rules if each.name == name), None)
            if verb == "add" and self._is_defined(name):
                raise Conflict(f"HA rule '{name}' already defined")
            if old is None and verb == "remove":
                stored = self._files.read(rules.PATH)
                return [] if (data := rules.without_invalid(stored, name)) == stored else self._with_rules(data)
            if old is None and verb == "change":
                raise NotFound(f"HA rule '{name}' does not exist")
            if old is not None and type_ not in ("", old.type):
                raise wrong_field("type", "The type of a rule cannot be changed.")
            resolved = None if verb == "remove" else self._resolve_resources(values, old.resources if old else ())
            data = rules.changed(self._files.read(rules.PATH), name, old.type if old else type_, resolved)
            if resolved is not None:
                self._check_rule(rules.parse(data)[0], name, old)
            return self._with_rules(data)

        await self._change(edit, user)

    def _resolve_resources(self, values: Values, stored: tuple[str, ...]) -> Values:
        listed = (values.get("resources") or "").replace(";", ",").replace(",", " ").split()
        try:
            sids = [each if each in stored else self.resource(each) for each in listed]
            return {**values, "resources": ",".join(sids)} if listed else values
        except NotFound as error:
            raise wrong_field(
                "resources", Message("A rule can only contain HA guests: {reason}.", reason=error.message)
            ) from None

    def _check_rule(self, all_rules: tuple[rules.Rule, ...], name: str, old: rules.Rule | None) -> None:
        """A problem that the rule already had does not block the change."""
        nodes = (node for each in all_rules if each.name == name for node in each.nodes)
        self._check_nodes(nodes, old.nodes if old else ())
        self._check_conflicts(all_rules, name, "resources")

    def _check_nodes(self, nodes: Iterable[str], stored: Iterable[str]) -> None:
        if unknown := sorted(set(nodes) - {*self._nodes(), *stored}):
            raise wrong_field("nodes", Message("There is no node {name}.", name=unknown[0]))

    def _check_conflicts(self, all_rules: tuple[rules.Rule, ...], name: str, field: str) -> None:
        before, after = (affinities(each, self._nodes()).dropped for each in (self._files.rules, all_rules))
        if name in after and after != before:
            others = sorted(each for each in after if each != name and after[each] != before.get(each))
            reason = after[name][0]
            if others:
                reason = Message("{reason} Conflicting rules: {rules}.", reason=reason, rules=", ".join(others))
            raise wrong_field(field, reason)

    def blocking(self, sid: str, node: str) -> tuple[list[str], list[Blocker]]:
        """The resources that would migrate along with `sid`, and the rules that forbid the migration."""
        placement = master.initial_placement(self._inputs())
        if sid not in placement.services:
            raise Conflict(Message("HA ignores {sid}, or its guest does not exist.", sid=sid))
        if node not in placement.eligible:
            raise Conflict(
                Message(
                    "{node} cannot take HA guests: it is offline, in maintenance mode or a witness node.", node=node
                )
            )
        if unmet := placement.unmet_requirement(sid, node):
            raise Conflict(unmet)
        return placement.bundle(sid)[1:], placement.blocking(sid, node)

    async def command(self, command: str, user: str) -> None:
        await self._change(lambda: self._write_commands([*self._files.commands, command]), user)

    def _write_commands(self, commands: list[str]) -> list[AnyOperation]:
        if len(commands) > COMMANDS_MAX:
            raise Busy("Too many commands are queued for the HA master. Try again.")
        return self._files.replace(COMMANDS, "".join(f"{each}\n" for each in commands).encode())

    async def change_fence_device(self, node: str, agent: str, options: Mapping[str, str], user: str) -> None:
        path = fence_options.PATH
        await self._change(
            lambda: self._files.replace(path, fence_devices.changed(self._files.read(path), node, agent, options)), user
        )

    async def _change(self, edit: Callable[[], list[AnyOperation]], user: str) -> None:
        await propose(self._store, edit, user, tries=4 * TRIES)
