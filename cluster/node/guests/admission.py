"""The admission check that every change of a guest passes before anything is written.

A route describes its result as a `Proposal`, and has no rules of its own. The rules for settings are in
`cluster/guests/privileges.py`, `restrictions.py` and `tags.py`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass

from cluster.access.names import ROOT
from cluster.errors import Conflict, Forbidden, InvalidInput
from cluster.formats.key_values import read_key_values
from cluster.guests import restrictions
from cluster.guests.config import GuestConfig
from cluster.guests.drives import DriveWish, Wish, owner_of
from cluster.guests.keys import Kind, series_name
from cluster.guests.ownership import own_volumes
from cluster.guests.privileges import NETWORK, privileges_for
from cluster.guests.properties import is_true, parse_properties
from cluster.guests.restrictions import (
    Download,
    Origin,
    Privilege,
    Requirement,
    Restriction,
    Root,
    Tag,
    Volume,
    effective,
)
from cluster.guests.snapshots import settings_of
from cluster.guests.tags import TagAccess, split_tags
from cluster.guests.volume_ids import storage_of
from cluster.message import Message
from cluster.node.access.bridges import BridgeAccess
from cluster.node.access.rights import Rights
from cluster.node.access.volumes import demand_read
from cluster.node.guests.config.address_changes import ANY, FULL
from cluster.node.guests.config.files import OPTIONS, Found, GuestFiles
from cluster.node.guests.foreign_ids import ForeignIds
from cluster.node.guests.volumes.disks import Disks
from cluster.node.outgoing.permission import demand_network
from cluster.replication.records import jobs_of
from cluster.replication.volumes import LocalDisk, check_replicates, local_disks, zfs_storage
from cluster.storage.definition import Storage


@dataclass(frozen=True, slots=True)
class Proposal:
    """A change of one guest. `new` must be normalized, or an alias such as `cdrom` would escape the checks."""

    user: str
    guest_id: int | None  # None until the next free ID is chosen
    old: GuestConfig | None  # None for a new guest
    new: GuestConfig
    origin: Origin = Origin.REQUEST
    requested: Collection[str] = ()  # the keys that the request sets, deletes or reverts
    storages: Collection[str] = ()  # on which volumes are created or grown
    sources: Collection[str] = ()  # the volumes or paths that are copied, moved or grown
    downloads: Collection[str] = ()  # the storages that receive a download
    source_id: int | None = None  # the guest that is cloned
    pool: str = ""
    start: bool = False
    replaced_tags: str = ""  # those of the template, if the request sets the tags of its clone


def disk_work(user: str, found: Found, storages: Collection[str] = (), sources: Collection[str] = ()) -> Proposal:
    """For an operation that changes volumes and leaves the settings as they are."""
    return Proposal(user, found.guest_id, found.config, found.config, storages=storages, sources=sources)


def storages_of(wishes: Iterable[DriveWish]) -> set[str]:
    return {each.storage for each in wishes if each.wish is not Wish.THERE}


class Admission:
    def __init__(self, files: GuestFiles, disks: Disks, rights: Rights) -> None:
        self._files, self._ownership, self._storage, self._rights = files, disks.ownership, disks.storage, rights
        self._bridges, self.foreign_ids = BridgeAccess(rights, disks.ownership.store), ForeignIds(files, disks, rights)

    def admit(self, proposal: Proposal) -> None:
        """Raises Forbidden, InvalidInput, and NotFound for an unknown storage."""
        if proposal.user != ROOT:
            self._authorize_guest(proposal)
            self._authorize_networks(proposal)
            for each in self._restrictions(proposal):
                self._demand(proposal, each.requirement)
            for source in proposal.sources:
                self._demand(proposal, restrictions.of_source(source))
            for storage in sorted(proposal.storages):
                self._rights.demand(proposal.user, f"/storage/{storage}", "Datastore.AllocateSpace")
            for storage in sorted(proposal.downloads):
                self._rights.demand(proposal.user, f"/storage/{storage}", "Datastore.AllocateTemplate")
        if proposal.pool:
            self._rights.demand_existing_pool(proposal.pool)
        self._validate(proposal)

    def trim(self, proposal: Proposal) -> list[str]:
        """Reset the settings of a backup that `admit` would refuse to their current values. Returns their keys."""
        if proposal.user == ROOT:
            return []
        new, current = proposal.new, effective(proposal.old)
        # First the lxc.* lines, because they decide whether a container is privileged.
        lines = [(each.key, each.part) for each in self._refused(proposal) if each.key.startswith("lxc.")]
        new.raw[""] = [line for line in new.raw.get("", ()) if line not in lines]
        keys = {each.key for each in self._refused(proposal)} - {*proposal.requested, "unprivileged"}
        for key in keys:
            new.main.pop(key, None)
        new.main |= {key: current[key] for key in keys & current.keys()}
        return [*(key for key, _ in lines), *sorted(keys)]

    def admit_rollback(self, user: str, found: Found, name: str, *, start: bool) -> list[str]:
        """Returns the keys to keep: settings that were added since the snapshot and that the user may not remove, and
        tags that the user may not change."""
        old = new = found.config
        if name in old.snapshots:  # otherwise the task fails
            new = GuestConfig(old.kind, settings_of(old, name), raw={"": old.raw.get(name, [])})
        proposal, current = Proposal(user, found.guest_id, old, new, Origin.SNAPSHOT, start=start), effective(old)
        refused = self._refused(proposal) if user != ROOT else []
        kept = sorted({each.key for each in refused if each.pinned} - (new.main.keys() - {"tags"}))
        new.main |= {key: current.get(key, "") for key in kept}
        self.admit(proposal)
        return kept

    def may_replace_firewall(self, proposal: Proposal) -> bool:
        return proposal.old is None or self._rights.may(proposal.user, _path(proposal), NETWORK)

    def _authorize_guest(self, proposal: Proposal) -> None:
        if proposal.source_id is not None:
            self._rights.demand(proposal.user, f"/vms/{proposal.source_id}", "VM.Clone")
        if proposal.old is None or proposal.pool:
            self._demand_on_guest(proposal, "VM.Allocate")
        if proposal.pool:
            self._demand(proposal, Privilege(f"/pool/{proposal.pool}", ("VM.Allocate", "Pool.Allocate")))
        if proposal.start:
            self._demand_on_guest(proposal, "VM.PowerMgmt")
        configs = [each for each in (proposal.old, proposal.new) if each]
        sections = [values for config in configs for values in (config.main, config.pending)]
        for key in sorted(proposal.requested):
            for value in [values[key] for values in sections if key in values] or [""]:
                for privileges in privileges_for(key, value):
                    self._demand_on_guest(proposal, *privileges)

    def _demand_on_guest(self, proposal: Proposal, *privileges: str) -> None:
        """One of the privileges is enough. A new guest also has those of its future pool."""
        user, pool = proposal.user, proposal.pool if proposal.old is None else ""
        if not (pool and self._rights.held(user, f"/pool/{pool}").keys() & privileges):
            self._rights.demand(user, _path(proposal), *privileges, one_is_enough=True)

    def _authorize_networks(self, proposal: Proposal) -> None:
        self._bridges.demand_nics(proposal.user, _requested_values(proposal))
        self._bridges.demand_nics(proposal.user, effective(proposal.new), had=effective(proposal.old))

    def _restrictions(self, proposal: Proposal) -> list[Restriction]:
        found = restrictions.between(proposal.old, proposal.new, proposal.origin)
        before, after = _filtering(proposal.old), _filtering(proposal.new)
        if any(before.values()):  # an older config must not bypass the guest's firewall
            unfiltered = (key for key, is_filtered in after.items() if not is_filtered and before.get(key, True))
            found += [Restriction(key, "", Privilege(_path(proposal), (NETWORK,))) for key in unfiltered]
        return found + [Restriction("tags", tag, Tag(tag), pinned=True) for tag in self._restricted_tags(proposal)]

    def _restricted_tags(self, proposal: Proposal) -> list[str]:
        old, new = effective(proposal.old).get("tags", proposal.replaced_tags), effective(proposal.new).get("tags", "")
        if old == new or proposal.origin is Origin.CLONE:
            return []
        access = TagAccess.of(read_key_values(self._files.read(OPTIONS) or b"").values)
        visible = (each for each in self._files.ids() if self._rights.may(proposal.user, f"/vms/{each}", "VM.Audit"))
        existing = (tag for each in visible for tag in split_tags(self._files.settings(each).get("tags", "")))
        return sorted(access.restricted(access.changed(old, new), existing))

    def _refused(self, proposal: Proposal) -> list[Restriction]:
        refused = []
        for each in self._restrictions(proposal):
            try:
                self._demand(proposal, each.requirement)
            except (Forbidden, InvalidInput):
                refused.append(each)
        return refused

    def _demand(self, proposal: Proposal, requirement: Requirement) -> None:
        match requirement:
            case Root(reason):
                raise Forbidden(reason)
            case Privilege(path, names):
                self._rights.demand(proposal.user, path, *names, one_is_enough=True)
            case Tag(name) if not self._rights.may(proposal.user, "/", "Sys.Modify"):
                raise Forbidden(Message("Permission check failed (/, Sys.Modify for modifying tag '{tag}')", tag=name))
            case Download():
                demand_network(self._rights, proposal.user, self._files.node)
            case Volume(volume, copied):
                self._demand_volume(proposal, volume, copied=copied)

    def _demand_volume(self, proposal: Proposal, volume: str, *, copied: bool) -> None:
        user, owner, storage = proposal.user, owner_of(volume), f"/storage/{storage_of(volume)}"
        if owner is None:
            demand_read(self._rights, user, volume)
            return
        if proposal.old and owner == proposal.guest_id and volume in own_volumes(proposal.old, owner):
            return
        references = [each for each in self._ownership.references(volume) if not each.as_base]
        users, in_trash = (
            {each.guest_id for each in references if not each.trash},
            any(each.trash for each in references),
        )
        if copied and users == {proposal.source_id or proposal.guest_id} and not in_trash:
            return  # the guest's own disk, even if it was renumbered
        # Permissions on an ID do not extend to the data of a deleted or renumbered guest that had it before.
        if owner not in users and (in_trash or not self._on_all(user, users, "VM.Config.Disk")):
            self._rights.demand(user, storage, "Datastore.Allocate")
        if owner == proposal.guest_id and self._rights.may(user, storage, "Datastore.AllocateSpace"):
            return
        if not (copied and owner in users and self._rights.may(user, f"/vms/{owner}", "VM.Clone")):
            demand_read(self._rights, user, volume)

    def _on_all(self, user: str, guest_ids: Iterable[int], privilege: str) -> bool:
        return all(self._rights.may(user, f"/vms/{each}", privilege) for each in guest_ids)

    def _validate(self, proposal: Proposal) -> None:
        old, new = proposal.old, proposal.new
        self._ownership.check_attachable(proposal.guest_id, _requested_values(proposal))
        for name in sorted({*proposal.storages} - {storage_of(each) for each in proposal.sources if owner_of(each)}):
            _check_content(proposal, self._storage(name))
        if old and proposal.guest_id and is_true(old.main.get("template")) and not is_true(new.main.get("template")):
            self._check_writable(proposal.guest_id, old)
        if proposal.origin is Origin.REQUEST:
            self.check_replicable(proposal)
        if new is not old:
            refuse = ANY if proposal.origin is Origin.REQUEST else FULL
            self._files.addresses.check_room(proposal.guest_id or 0, new, refuse)

    def check_replicable(self, proposal: Proposal) -> None:
        """One disk that cannot be replicated would stop the replication of all the others."""
        old = proposal.old
        if not old or not proposal.guest_id or not jobs_of(self._ownership.store.tree, proposal.guest_id):
            return
        local = {each.name: each for each in self._ownership.storages() if not each.shared}
        before, after = _replicated(old, local), _replicated(proposal.new, local)
        if after.keys() - before.keys():
            zfs_storage([*after.values()], self._storage)
        # Disks move one at a time, so a move may leave them on several storages.
        if proposal.new is old and (moved := before.keys() & proposal.sources):
            for name in (local.keys() & proposal.storages) - {storage_of(each) for each in moved}:
                check_replicates(local[name])

    def _check_writable(self, guest_id: int, template: GuestConfig) -> None:
        """Linked clones and running copies rely on a template's disks not changing."""
        for volume in sorted(own_volumes(template, guest_id)):
            clones = [each for each in self._ownership.references(volume) if each.as_base]
            if users := clones + self._ownership.in_progress(volume, guest_id):
                raise Conflict(
                    Message("The guest must remain a template, because its disk is used by {user}.", user=users[0])
                )


def _path(proposal: Proposal) -> str:
    return "/vms" if proposal.guest_id is None else f"/vms/{proposal.guest_id}"


def _requested_values(proposal: Proposal) -> dict[str, str]:
    """Clients send unchanged values back. Those were accepted once, and are left out."""
    stored, values = proposal.old.main if proposal.old else {}, effective(proposal.new)
    return {key: values[key] for key in proposal.requested if key in values and values[key] != stored.get(key)}


def _replicated(config: GuestConfig, storages: Collection[str]) -> dict[str, LocalDisk]:
    disks = local_disks(GuestConfig(config.kind, effective(config)), ())
    return {each.volume: each for each in disks if each.is_wanted and storage_of(each.volume) in storages}


def _filtering(config: GuestConfig | None) -> dict[str, bool]:
    """Whether the firewall applies to each NIC."""
    nics = {key: value for key, value in effective(config).items() if series_name(key) == "net"}
    return {key: is_true(parse_properties(value).get("firewall")) for key, value in nics.items()}


def _check_content(proposal: Proposal, storage: Storage) -> None:
    if proposal.new.kind is Kind.CONTAINER and "rootdir" not in storage.content:
        reason = Message("Storage {storage} does not allow container volumes.", storage=storage.name)
        keys = [key for key, value in proposal.new.main.items() if value.startswith(f"{storage.name}:")]
        raise InvalidInput(reason, fields=dict.fromkeys(keys or ["storage"], reason))
