"""Creates, updates and deletes objects in the pending config. Validation checks the result."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from cluster.errors import Conflict, InvalidInput, NotFound, QuireError
from cluster.message import Message, joined, listed
from cluster.network.sdn.files import Config, Kind
from cluster.network.sdn.identifiers import subnet_id
from cluster.network.sdn.support import KEYS, is_in_supported_zone, title_of, unsupported
from cluster.network.sdn.validation import ID_KEYS, Problem
from cluster.network.sdn.values import InvalidValueError, Settings, faults_of, network_of, tolerated

PROBLEMS_SHOWN = 5
# Clients list these in `delete` even where they were never set.
_FOREIGN_KEYS = ("dns", "reversedns", "dnszone", "dnszoneprefix", "fabric")


def existing(config: Config, kind: Kind, name: str, vnet: str = "") -> Settings:
    """With `vnet`, the object must belong to that VNet. Raises NotFound with the words that clients match."""
    settings = config.of(kind).get(name)
    if settings is None or (vnet and settings.get("vnet") != vnet):
        raise NotFound(_missing(kind, name))
    return settings


def _missing(kind: Kind, name: str) -> str:
    if kind == "port-forwards":
        return Message("{title} does not exist.", title=title_of(kind, name))
    return Message("sdn {type} '{name}' does not exist", type=kind.removesuffix("s"), name=name)


def create(config: Config, kind: Kind, name: str, given: Mapping[str, str]) -> str:
    """Returns the ID. The name of a subnet is its CIDR."""
    if kind == "subnets":
        zone = existing(config, "vnets", given.get("vnet", "")).get("zone", "")
        try:
            name = subnet_id(zone, network_of(name))
        except InvalidValueError as error:
            raise refusal([Problem(kind, name, "subnet", error.reason)], kind, name) from None
    if name in config.of(kind):
        invalid = refusal([Problem(kind, name, ID_KEYS[kind], Message("is already defined"))], kind, name)
        # For the objects that Proxmox VE has, clients expect its words and the status 500.
        text = Message("sdn {type} object ID '{name}' already defined", type=kind.removesuffix("s"), name=name)
        raise invalid if kind == "port-forwards" else Conflict(text, fields=invalid.fields)
    config.of(kind)[name] = _merged(config, kind, name, {"type": given.get("type", next(iter(KEYS[kind])))}, given)
    return name


def update(config: Config, kind: Kind, name: str, given: Mapping[str, str], delete: Collection[str]) -> None:
    """An empty value deletes the setting too."""
    old = existing(config, kind, name, given.get("vnet", "") if kind == "subnets" else "")
    faults = {key: Message("cannot be set and deleted at once") for key in delete if given.get(key)}
    if given.get("type", old["type"]) != old["type"] or "type" in delete:
        faults["type"] = Message("cannot be changed")
    if kind == "vnets" and given.get("zone", old.get("zone")) != old.get("zone") and _members(config, kind, name):
        faults["zone"] = Message("cannot be changed while the VNet has subnets")
    known = {*old, *(key for keys in KEYS[kind].values() for key in keys), *_FOREIGN_KEYS}
    if unknown := sorted(set(delete) - known):
        faults["delete"] = Message("contains the unknown setting {key}", key=unknown[0])
    if faults:
        raise refusal([Problem(kind, name, key, reason) for key, reason in faults.items()], kind, name)
    kept = {key: value for key, value in old.items() if key not in delete}
    config.of(kind)[name] = _merged(config, kind, name, kept, given)


def delete(config: Config, kind: Kind, name: str, vnet: str = "") -> None:
    """As in Proxmox VE, deleting a missing subnet succeeds."""
    if kind == "subnets" and name not in config.subnets:
        return
    existing(config, kind, name, vnet)
    if members := _members(config, kind, name):
        raise Conflict(
            Message(
                "{title} cannot be deleted, because it contains {members}. Delete those first.",
                title=title_of(kind, name),
                members=listed(members, PROBLEMS_SHOWN),
            )
        )
    del config.of(kind)[name]


def empty_vnet(config: Config, name: str) -> None:
    """Deletes its subnets and port forwards."""
    for members in (config.subnets, config.forwards):
        for each in members.keys() & _members(config, "vnets", name):
            del members[each]


def refusal(problems: list[Problem], kind: Kind | None = None, name: str = "") -> QuireError:
    """InvalidInput with the fields of the named object, if it has problems itself."""
    own = [each for each in problems if (each.kind, each.name) == (kind, name)]
    text = joined(map(str, (own or problems)[:PROBLEMS_SHOWN]))
    return InvalidInput(text, fields={each.key: each.reason for each in reversed(own)}) if own else Conflict(text)


def _merged(config: Config, kind: Kind, name: str, old: Settings, given: Mapping[str, str]) -> Settings:
    # Clients repeat the stored values, which must not block a change even if they are unsupported.
    values = {key: value.strip() for key, value in given.items() if not value or value != old.get(key)}
    new = {key: value for key, value in values.items() if value} | {"type": old["type"]}
    if kind == "vnets" and "zone" in new and new["zone"] not in config.zones:
        raise Conflict(_missing("zones", new["zone"]), fields={"zone": Message("must be an existing zone")})
    refused = unsupported(kind, new)
    # Clients send the switches of other zone types as 0, which asks for nothing.
    new = {key: value for key, value in new.items() if key not in refused or value != "0" or key == "type"}
    faults = faults_of(new) | {key: reason for key, reason in refused.items() if key in new}
    merged = {key: value for key, value in old.items() if key not in values} | tolerated(new)
    if kind != "zones" and not is_in_supported_zone(config, kind, merged):
        faults["zone" if kind == "vnets" else "vnet"] = Message("belongs to a zone type that Quire does not support")
    if faults:
        raise refusal([Problem(kind, name, key, reason) for key, reason in faults.items()], kind, name)
    return merged


def _members(config: Config, kind: Kind, name: str) -> list[str]:
    if kind == "zones":
        return sorted(each for each in config.vnets if config.zone_of(each) == name)
    members = config.subnets | config.forwards if kind == "vnets" else {}
    return sorted(each for each, settings in members.items() if settings.get("vnet") == name)
