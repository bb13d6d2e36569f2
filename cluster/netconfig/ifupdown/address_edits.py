"""Edits the lines of one address family that differ from the wanted settings. Pure."""

from __future__ import annotations

from ipaddress import ip_interface
from itertools import takewhile

from cluster.netconfig import references
from cluster.netconfig.ifupdown import addresses
from cluster.netconfig.ifupdown.addresses import OF_ADDRESS, Setting
from cluster.netconfig.ifupdown.syntax import Block, Document
from cluster.netconfig.kernel import FAMILIES
from cluster.network.host.model import Addressing, Route
from cluster.network.host.topology import DYNAMIC


class FamilyEditor:
    def __init__(self, document: Document, name: str, family: str) -> None:
        self._document, self._name, self._family = document, name, family
        self._vacated: list[Block] = []

    def write(self, wanted: Addressing) -> None:
        old = self._read()
        for stanza in self._stanzas():
            if stanza.family == self._family and stanza.method in DYNAMIC and wanted.method != old.method:
                self._vacate(stanza)
        if old.method == wanted.method == "static" and old.addresses[0] != wanted.addresses[0]:
            self._remove_addresses({wanted.addresses[0]})
            self._replace_address(old.addresses[0], wanted.addresses[0])
        self._remove_addresses({*old.addresses} - {*wanted.addresses})
        if wanted.method in DYNAMIC and wanted.method != old.method:
            self._occupy(wanted.method)
        held, static = self._read().addresses, None
        for address in (each for each in wanted.addresses if each not in held):
            static = static or self._static()
            self._add_address(address, static)
        removed, present = {*old.routes} - {*wanted.routes}, {*old.routes}
        for setting in (each for each in self._find("route") if each.value in removed):
            setting.stanza.remove(setting.line)
        self._add_routes([each for each in wanted.routes if each not in present])
        self._write_gateway(wanted.gateway)
        if self._document.native and len(old.addresses) != len(wanted.addresses):
            self._pin_prefixes()
        for stanza in self._vacated:
            is_empty = stanza.method == "manual" and all(line.is_blank for line in stanza.options)
            if is_empty and (stanza.is_alias or len(self._own()) > 1):
                self._document.remove(stanza)

    def _stanzas(self) -> list[Block]:
        return self._document.active(self._name)

    def _own(self) -> list[Block]:
        return [each for each in self._stanzas() if not each.is_alias]

    def _read(self) -> Addressing:
        return addresses.read(self._stanzas(), self._family, native=self._document.native)

    def _find(self, kind: str, value: str | Route | None = None) -> list[Setting]:
        found = addresses.settings(self._stanzas(), self._family, native=self._document.native)
        return [each for each in found if each.kind == kind and value in (None, each.value)]

    def _static(self) -> Block | None:
        return next((each.stanza for each in self._find("address") if each.line.key == "address"), None)

    def _vacate(self, stanza: Block) -> None:
        stanza.set_method("manual")
        self._vacated.append(stanza)

    def _occupy(self, method: str) -> Block:
        """A stanza for this method: one that configures no address, or else a new one."""
        for stanza in self._own():
            is_free = not (self._document.native and stanza.find("address"))
            if (stanza.family, stanza.method) == (self._family, "manual") and is_free:
                if not self._document.native:  # leftovers, which the new method would activate
                    stanza.remove(*stanza.find("address", "gateway", *OF_ADDRESS))
                stanza.set_method(method)
                return stanza
        return self._document.add(f"iface {self._name} {self._family} {method}", after=self._own()[-1])

    def _remove_addresses(self, removed: set[str]) -> None:
        for each in (each for each in self._find("address") if each.value in removed):
            stanza, is_option = each.stanza, each.line.key == "address"
            stanza.remove(each.line, *(addresses.attributes(stanza, each.line).values() if is_option else ()))
            if is_option and stanza.method == "static" and not stanza.find("address"):
                stanza.remove(*stanza.find("gateway"))
                self._vacate(stanza)

    def _replace_address(self, old: str, new: str) -> None:
        was, now = ip_interface(old), ip_interface(new)
        for each in self._find("address", old):
            if each.line.is_hook:
                each.line.replace_word(next(one for one in each.line.words if was in references.addresses_in(one)), new)
                continue
            options = addresses.attributes(each.stanza, each.line)
            has_netmask = "netmask" in options and "/" not in each.line.first
            has_netmask &= not self._document.native or each.stanza is self._stanzas()[0]
            each.line.set_word(1, str(now.ip) if has_netmask else new)
            stale = ["broadcast", "network"] if was.network != now.network else []
            if was.network.prefixlen != now.network.prefixlen:
                stale.append("pointopoint")
                if netmask := options.get("netmask"):
                    netmask.set_word(1, str(now.netmask if "." in netmask.first else now.network.prefixlen))
            each.stanza.remove(*(options[key] for key in stale if key in options))

    def _add_address(self, address: str, stanza: Block | None) -> None:
        """ifupdown takes one address per stanza, and runs a stanza's hooks before it reads the next one."""
        subnet = ip_interface(address).network
        if self._document.native and (first := self._own()[0]).method == "dhcp":  # ifupdown2 then ignores the option
            held = [each.line for each in self._find("address") if each.stanza is first]
            first.add(f"up ip address replace {address} dev $IFACE", after=held[-1] if held else None)
            return
        if stanza and self._document.native:
            stanza.add(f"address {address}", after=stanza.find("address", *OF_ADDRESS)[-1])
            return
        ups = (line for each in self._stanzas() for line in each.find("up") if {"via", "gw", "src"} & {*line.words})
        is_needed = any(each.ip in subnet for line in ups for each in references.addresses_in(line.value))
        if stanza and is_needed and not self._vacated_first():
            stanza.add(f"up ip address replace {address} dev $IFACE")
        else:
            stanza = self._occupy("static")
            stanza.add(f"address {address}", after=stanza.head)

    def _pin_prefixes(self) -> None:
        """ifupdown2 pairs the addresses and the netmasks of all stanzas by their positions, which have shifted."""
        for family in FAMILIES:
            for each in addresses.settings(self._stanzas()[1:], family, native=True):
                if each.line.key == "address" and "/" not in each.line.first:
                    each.line.set_word(1, str(each.value))

    def _vacated_first(self) -> bool:
        """Whether the place of the primary address is free."""
        return next((each.method for each in self._own() if each.family == self._family), "") == "manual"

    def _add_routes(self, routes: list[Route]) -> None:
        """A route without a gateway precedes the other hooks, which may need it."""
        stanzas = [each for each in self._own() if each.family == self._family] or self._own()
        direct = {each.line for each in self._find("route") if isinstance(each.value, Route) and not each.value.gateway}
        previous = [None, *takewhile(direct.__contains__, stanzas[0].find("up"))][-1]
        for route in routes:
            via, metric = f" via {route.gateway}" * bool(route.gateway), f" metric {route.metric}" * bool(route.metric)
            hook = f"up ip route replace {route.destination}{via} dev $IFACE{metric}"
            if route.gateway:
                stanzas[-1].append(f"post-{hook}")
            else:
                previous = stanzas[0].add(hook, after=previous)

    def _write_gateway(self, gateway: str) -> None:
        if (old := self._read().gateway) == gateway:
            return
        for stanza in self._stanzas() if old and gateway else ():
            for line in stanza.find("pointopoint"):
                if line.first.removesuffix("/32") == old:
                    line.set_word(1, gateway)
        for each in self._find("gateway", old):
            if gateway and not each.line.is_hook:
                each.line.set_word(1, gateway)
            else:
                each.stanza.remove(each.line)
        if gateway and not self._find("gateway", gateway):
            if static := self._static():
                static.add(f"gateway {gateway}", after=static.find("address", *OF_ADDRESS)[-1])
            else:
                self._own()[-1].append(f"post-up ip route replace default via {gateway} dev $IFACE onlink")
