"""The names and IDs that a store uses, with digests that show whether two stores mean the same by a name. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from fnmatch import fnmatchcase

from cluster.access import user_cfg
from cluster.ceph import config as ceph
from cluster.devices import mappings
from cluster.guests import ownership
from cluster.guests.config import parse
from cluster.guests.keys import Kind
from cluster.membership import references
from cluster.network.sdn import files as sdn
from cluster.replica.operations import digest_of
from cluster.replication import jobs
from cluster.storage import definition
from cluster.store_files import guest_rights
from cluster.store_files.catalog import guest_of, node_of
from cluster.store_files.node_references import sections

_SOURCE = ("server", "export", "share", "subdir", "monhost", "fs-name")
_LOCATION_DIGITS = 12  # a joining node accepts a response of 1 MiB


@dataclass(frozen=True, slots=True)
class Taken:
    files: Mapping[str, str] = field(default_factory=dict)  # by path
    storages: Mapping[str, str] = field(default_factory=dict)  # by section header
    guests: frozenset[int] = frozenset()
    mounts: Mapping[str, str] = field(default_factory=dict)  # by the storage's path
    mappings: Mapping[str, str] = field(default_factory=dict)  # like pci/gpu
    vnets: Mapping[str, str] = field(default_factory=dict)
    granted: frozenset[int] = frozenset()  # free guest IDs that have ACL entries or are in a pool
    disks: Mapping[str, list[str]] = field(default_factory=dict)  # their locations, by guest ID
    ceph_fsid: str = ""  # only of a Ceph cluster that Quire has deployed

    def unavailable_ids(self) -> set[int]:
        """A renumbered guest must not inherit rights or files."""
        return {*self.guests, *self.granted, *filter(None, map(guest_of, self.files))}


def taken(files: Mapping[str, bytes]) -> Taken:
    storage_cfg, guests = files.get(definition.PATH, b""), references.guests_in(files)
    networks = sdn.parse_running(files.get(sdn.RUNNING, b"")).config
    return Taken(
        files={path: digest_of(data) for path, data in files.items()},
        storages={head: digest_of(b"".join(lines)) for head, lines in storage_sections(storage_cfg)},
        guests=guests | _replicated_ids(files),
        mounts={each.path.rstrip("/"): source_of(each) for each in definition.storages(storage_cfg) if each.path},
        mappings={
            f"{kind}/{name}": digest_of(mappings.render({name: each}))
            for kind, path in mappings.PATHS.items()
            for name, each in mappings.parse(files.get(path)).items()
        },
        vnets={name: _network_of(networks, name) for name in networks.vnets},
        granted=frozenset(guest_rights.ids_in(user_cfg.parse(files.get(user_cfg.PATH, b""))) - guests),
        disks=_disks(files),
        ceph_fsid=ceph.fsid_in(files.get(ceph.CONF)) if ceph.DEPLOYMENT in files else "",
    )


def kind_of(path: str) -> Kind:
    return Kind.CONTAINER if path.split("/")[2] == "lxc" else Kind.MACHINE


def _disks(files: Mapping[str, bytes]) -> dict[str, list[str]]:
    storages = {each.name: each for each in definition.storages(files.get(definition.PATH, b""))}
    found = {}
    for path in filter(references.GUEST.fullmatch, files):
        volumes = (each.partition(":") for each in ownership.named_images(parse(files[path], kind_of(path))))
        locations = (_location(storages[on], node_of(path), name) for on, _, name in volumes if on in storages)
        found[str(guest_of(path))] = sorted(each[:_LOCATION_DIGITS] for each in locations)
    return found


def _location(storage: definition.Storage, node: str, volume: str) -> str:
    """Equal in two stores for the same disk, whatever they call its storage."""
    place = ["" if storage.shared else node, source_of(storage), "" if storage.can.is_mounted else storage.path]
    return digest_of(repr([*place, *map(storage.properties.get, ("pool", "namespace", "vgname")), volume]).encode())


def _replicated_ids(files: Mapping[str, bytes]) -> set[int]:
    """A job or replica reserves its guest's ID, even if the config is gone."""
    replicas = (guest_of(path) for path in files if fnmatchcase(path, "nodes/*/copies/*"))
    return {*filter(None, replicas), *(job.guest_id for job in jobs.read_jobs(files.get(jobs.PATH, b"")))}


def source_of(storage: definition.Storage) -> str:
    return digest_of(repr([storage.kind, *map(storage.properties.get, _SOURCE)]).encode())


def storage_sections(data: bytes) -> list[tuple[str, list[bytes]]]:
    """The header (`kind: name`) and the lines of each section."""
    found = []
    for section in sections(data):
        kind, colon, name = section[0].decode("utf-8-sig", "replace").partition(":")
        if colon and kind[:1].isalpha():
            found.append((f"{kind.strip()}: {name.strip()}", [line for line in section if line.strip()]))
    return found


def _network_of(config: sdn.Config, vnet: str) -> str:
    zone = config.zones.get(config.zone_of(vnet), {})
    subnets = sorted(name for name, each in config.subnets.items() if each.get("vnet") == vnet)
    return digest_of(repr([sorted(config.vnets[vnet].items()), sorted(zone.items()), subnets]).encode())
