"""Selects the pending changes that can be applied, so that a problem affects only its own setting or object.

An object with a new error is held back: it keeps its applied definition, if it has one, and its change stays pending.
It is held back as a whole, because a mix of old and new settings could connect guests to the wrong network.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace

from cluster.message import Message, joined
from cluster.network.sdn import support, validation
from cluster.network.sdn.files import KINDS, Config, Kind
from cluster.network.sdn.identifiers import network_in
from cluster.network.sdn.usage import Usage, conflicts
from cluster.network.sdn.validation import Hosts, Problem
from cluster.network.sdn.values import address_of, faults_of

ROUNDS_MAX = 12  # holding one object back can invalidate another one's change
Key = tuple[Kind, str]


@dataclass(frozen=True, slots=True)
class Selection:
    """`held` has the reason for each change that `config` lacks. `remaining` has the problems of `config` itself."""

    config: Config
    held: list[Problem]
    remaining: list[Problem]

    def messages(self) -> Iterator[tuple[Problem, str]]:
        for each in self.held:
            yield each, joined([str(each), Message("Its changes stay pending until this is corrected.")])
        for each in self.remaining:
            yield each, str(each)


def select(running: Config, pending: Config, hosts: Hosts, usage: Usage) -> Selection:
    """An error that the applied config already has holds nothing back."""
    existing = validation.problems(running, hosts)
    held: dict[Key, Problem] = {}
    config = Config(*(dict(pending.of(kind)) for kind in KINDS))
    for number in range(ROUNDS_MAX + 2):
        if not (changed := _changed(running, config)):
            found = existing
            break
        found = validation.problems(config, hosts)
        errors = [each for each in validation.introduced(running, existing, config, found) if not each.is_warning]
        errors = errors or conflicts(running, config, usage)
        if not (errors := errors or _mixed(running, config, pending) or _merged(running, config, pending)):
            break
        blamed = _blamed(errors, changed, running, config) if number < ROUNDS_MAX else {}
        for (kind, name), error in (blamed or dict.fromkeys(changed, errors[0])).items():
            held[kind, name] = _explained((kind, name), error, config, pending)
            if name in running.of(kind):
                config.of(kind)[name] = running.of(kind)[name]
            else:
                del config.of(kind)[name]
    ignored = [Problem(*each, is_warning=True) for each in support.warnings(config)]
    return Selection(config, [held[key] for key in sorted(held)], found + ignored)


def _changed(running: Config, config: Config) -> set[Key]:
    pairs = [(kind, running.of(kind), config.of(kind)) for kind in KINDS]
    return {(kind, name) for kind, old, new in pairs for name in old | new if old.get(name) != new.get(name)}


def _mixed(running: Config, config: Config, pending: Config) -> list[Problem]:
    """The VNets that would be on a network that neither config names, such as the new VLAN on the old bridge."""
    return [
        Problem("vnets", name, "zone", Message("{name} has an error", name=config.zone_of(name)))
        for name in config.vnets
        if _segment(config, name) not in (_segment(running, name), _segment(pending, name))
    ]


def _merged(running: Config, config: Config, pending: Config) -> list[Problem]:
    """The VNets that would enter a VLAN that another VNet has not left, because its change is held back."""
    old, new, wanted = map(_vlans, (running, config, pending))
    staying = {vlan: name for name, vlan in new.items() if vlan != wanted.get(name)}
    return [
        Problem("vnets", name, "tag", Message("is already used by VNet {vnet}", vnet=staying[vlan]))
        for name, vlan in new.items()
        if vlan in staying and vlan != old.get(name)
    ]


def _vlans(config: Config) -> dict[str, tuple[str | None, str | None]]:
    """The bridge and the tag of each VNet in a VLAN zone."""
    return {
        name: (zone.get("bridge"), vnet.get("tag"))
        for name, vnet in config.vnets.items()
        if (zone := config.zones.get(config.zone_of(name))) and zone["type"] == "vlan"
    }


def _segment(config: Config, vnet: str) -> tuple[str | None, ...]:
    zone = config.zones.get(config.zone_of(vnet), {})
    return config.vnets.get(vnet, {}).get("tag"), *map(zone.get, ("type", "bridge", "peers", "vxlan-port"))


def _blamed(errors: list[Problem], changed: set[Key], running: Config, config: Config) -> dict[Key, Problem]:
    """The changed objects that have errors, or else the changes that cause errors in other objects."""
    blamed = {(each.kind, each.name): each for each in reversed(errors) if (each.kind, each.name) in changed}
    if not blamed:
        for error in errors:
            causes = (changed.intersection(group) for group in _dependencies(error, running, config))
            blamed |= dict.fromkeys(next(filter(None, causes), ()), error)
    # A VNet that cannot be deleted keeps its gateways.
    for name in running.subnets.keys() - config.subnets.keys():
        vnet = running.subnets[name].get("vnet", "")
        if vnet not in config.vnets and ("vnets", vnet) in blamed:
            blamed.setdefault(("subnets", name), blamed["vnets", vnet])
    return blamed


def _dependencies(error: Problem, running: Config, config: Config) -> Iterator[list[Key]]:
    """The objects whose change can cause this error, the closest first."""
    settings = config.of(error.kind).get(error.name, {})
    vnet = error.name if error.kind == "vnets" else settings.get("bridge" if error.kind == "zones" else "vnet", "")
    if error.key == "port":
        yield [("zones", name) for name, zone in config.zones.items() if zone["type"] == "vxlan"]
    elif error.key == "vlanaware" or error.kind == "port-forwards":
        subnets = (*running.subnets.items(), *config.subnets.items())
        yield [("subnets", name) for name, subnet in subnets if subnet.get("vnet") == vnet]
    yield [("vnets", vnet)]
    yield [("zones", config.zone_of(vnet))]
    if error.key == "gateway" and "gateway" in settings and not faults_of(settings):
        gateway = address_of(settings["gateway"])
        around = [name for name in config.subnets if gateway in (network_in(name) or ())]
        yield [("subnets", name) for name in around]
        yield [("zones", config.zone_of(config.subnets[name].get("vnet", ""))) for name in around]


def _explained(key: Key, error: Problem, config: Config, pending: Config) -> Problem:
    """The error from the point of view of the object that is held back."""
    kind, name = key
    if key != (error.kind, error.name):
        reason = Message(
            "cannot be changed or deleted, because {title} depends on it",
            title=support.title_of(error.kind, error.name),
        )
        return Problem(kind, name, validation.ID_KEYS[kind], reason)
    parent = pending.of(kind).get(name, {}).get(error.key)
    parents: Kind = "zones" if error.key == "zone" else "vnets"
    if error.key in ("zone", "vnet") and parent in pending.of(parents) and parent not in config.of(parents):
        return replace(error, reason=Message("{name} has an error", name=parent))
    return error
