"""Reads and changes a firewall config. A change is refused if it breaks a rule or locks out the caller."""

from __future__ import annotations

import asyncio
import time
from collections import Counter
from dataclasses import dataclass

from cluster.conflicts import read_modify_write
from cluster.control.firewall_requests import ConfigRow, ConfigSection, FirewallConfig, Switch
from cluster.errors import Changed, Conflict, InvalidInput
from cluster.firewall.edits import Edit, apply, follow_rename
from cluster.firewall.file import FirewallFile, Row, Section, render
from cluster.firewall.filters import is_on
from cluster.firewall.findings import Finding, findings
from cluster.firewall.matches import ip_version
from cluster.firewall.options import options_of, unused
from cluster.firewall.protocols import TCP
from cluster.firewall.verdicts import Packet, decide
from cluster.message import Message
from cluster.node.firewall.environment import attached, is_address, own_address_towards
from cluster.node.firewall.files import CLUSTER, FirewallFiles, guest_of, level_of, path_of
from cluster.replica.operations import AnyOperation, Expect, Mkdir, Write, digest_of


@dataclass(frozen=True, slots=True)
class Caller:
    """`address` is the client's address; empty to skip the lockout check."""

    user: str
    address: str = ""
    trial_s: int = 0
    digest: str = ""


class FirewallChanges:
    def __init__(self, files: FirewallFiles) -> None:
        self._files, self._lock = files, asyncio.Lock()

    def shown(self, place: str) -> FirewallConfig:
        file, level = self._files.read(place), level_of(place)
        options, context = options_of(file, level), self._files.filters().context(level, file)
        errors = {id(each.row): each.errors for each in findings(file, context)}
        notes = [*file.notes, *unused(file, level)]
        if level == "guest" and options["enable"] == "1":
            nics = (each.key for each in self._files.nics(guest_of(place)) if not each.filtered)
            notes += [
                Message("{key} is not filtered. Connect the NIC to a bridge and enable its Firewall option.", key=key)
                for key in nics
            ]

        def annotated(rows: list[Row]) -> list[ConfigRow]:
            found: list[ConfigRow] = []
            for row in rows:
                found.append({**row, "errors": errors[id(row)]} if id(row) in errors else {**row})
                if version := ip_version(row, context.names):
                    found[-1]["ipversion"] = str(version)
            return found

        def sections(found: dict[str, Section]) -> dict[str, ConfigSection]:
            return {name: {"comment": each.comment, "rows": annotated(each.rows)} for name, each in found.items()}

        return {
            "options": file.options,
            "holds": options,
            "rules": annotated(file.rules),
            "aliases": annotated(file.aliases),
            "sets": sections(file.sets),
            "groups": sections(file.groups),
            "comments": file.comments,
            "notes": notes,
            "disabled": self._disabled(place, options),
            "digest": digest_of(self._files.text(place)),
        }

    def _disabled(self, place: str, options: Row) -> list[Switch]:
        level = level_of(place)
        found: list[Switch] = [] if is_on(self._files.read(CLUSTER), time.time()) else ["cluster"]
        if level != "cluster" and options["enable"] != "1":
            found.append(level)
        if level == "guest" and not any(each.filtered for each in self._files.nics(guest_of(place))):
            found.append("nics")
        return found

    async def change(self, place: str, edit: Edit, caller: Caller) -> None:
        async with self._lock:
            await read_modify_write(
                lambda: self._files.store.propose(self._operations(place, edit, caller), caller.user),
                Changed(Message("The same files are being changed concurrently. Try again.")),
            )

    def _operations(self, place: str, edit: Edit, caller: Caller) -> list[AnyOperation]:
        files = self._files
        if caller.digest and caller.digest != digest_of(files.text(place)):
            raise Changed(Message("detected modified configuration - file changed by other user? Try again."))
        changed = {place: files.read(place)}
        apply(changed[place], level_of(place), edit)
        if edit.renames_group and not caller.trial_s:  # a revert restores only one file
            others = {each: files.read(each) for each in files.places() if each != place}
            changed |= {each: file for each, file in others.items() if follow_rename(file, edit)}
        if not caller.trial_s and any(files.trials.of(path_of(each)) for each in changed):
            raise Conflict(Message("Another firewall change is pending confirmation. Confirm or revert it first."))
        self._check_rules(place, changed, edit)
        if (why := self._lockout(caller.address, changed)) and not self._lockout(caller.address, {}):
            reason = Message(
                "This change would lock you out: {address} could no longer reach {node}. {why}",
                address=caller.address,
                node=files.guests.node,
                why=why,
            )
            raise InvalidInput(reason, fields={"anyway": reason})
        return [operation for each, file in changed.items() for operation in self._write(each, file, caller.trial_s)]

    def _write(self, place: str, file: FirewallFile, trial_s: int) -> list[AnyOperation]:
        files, path = self._files, path_of(place)
        data, stored = render(file), files.store.tree.read(path)
        return [
            Mkdir(path.rpartition("/")[0], parents=True),
            Expect(path, "" if stored is None else digest_of(stored)),
            *(files.trials.beginning(path, data, trial_s) if trial_s else ()),
            Write(path, data),
        ]

    def _check_rules(self, place: str, changed: dict[str, FirewallFile], edit: Edit) -> None:
        """Refuses a change that invalidates a rule: a DROP rule would silently stop working without its alias."""
        removes_name = edit.part in ("aliases", "sets", "groups") and edit.act != "add"
        now, then = self._files.filters(), self._files.filters(instead=changed)
        for each in self._files.places() if place == CLUSTER and removes_name else [place]:
            old, level = self._files.read(each), level_of(each)
            new = changed.get(each, old)
            after = list(findings(new, then.context(level, new)))
            before = findings(old, now.context(level, old)) if after else ()
            more = Counter(one.text for one in after) - Counter(one.text for one in before)
            if broken := next((one for one in after if one.text in more), None):
                raise _refusal(each, broken, removes_name=removes_name)

    def _lockout(self, address: str, instead: dict[str, FirewallFile]) -> str:
        """Returns why `address` cannot reach the web port; empty if it can."""
        files = self._files
        if not is_address(address) or not is_on(instead.get(CLUSTER) or files.read(CLUSTER), time.time()):
            return ""
        own = own_address_towards(address)
        packet = Packet(address, own or address, TCP, files.network(files.guests.node).port)
        step = decide(
            files.filters(instead=instead).of_node("in"), packet, "lo" if own == address else attached(own)[0]
        )
        return "" if step.verdict == "ACCEPT" else step.why


def _refusal(place: str, broken: Finding, *, removes_name: bool) -> Exception:
    unknown = {key: reason for key, reason in broken.errors.items() if reason.startswith("no such ")}
    if unknown and removes_name:
        return Conflict(Message("It is still used in {path}: {rule}", path=path_of(place), rule=broken.text))
    if "cidr" in unknown:  # for an IP set entry, clients expect the status 500
        return Conflict(unknown["cidr"], fields=unknown)
    return InvalidInput("Parameter verification failed.", fields=broken.errors)
