"""The fields that create, edit and delete a host interface, and the change that they describe on each node. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import count

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import NotFound
from datacenter.networks.hosts import Host, ports_of
from datacenter.sheets.fields import ADVANCED, INLINE, Choices, Field, Layout, Values

NAME_MAX = 15
BOND_MODES = ("active-backup", "802.3ad", "balance-rr", "balance-xor", "broadcast", "balance-tlb", "balance-alb")
HASHING_MODES, HASH_POLICIES = ("802.3ad", "balance-xor"), ("layer2", "layer2+3", "layer3+4")
_NONE = ("", _("None"))
_METHODS = (("static", _("Static")), ("dhcp", "DHCP"))
_SUFFIXES = ("", "6")
_DEFAULT_BOND_MODE = "active-backup"  # needs nothing of the switch
_MTU = Field("mtu", "MTU", "number", placeholder=_("Default"), layout=INLINE)
_COMMENT = Field("comments", _("Comment"), layout=ADVANCED)
_AUTOSTART = Field("autostart", _("Autostart"), "check", value=True, layout=ADVANCED)
_VLAN_AWARE = (
    Field("bridge_vlan_aware", _("VLAN-aware"), "check", layout=ADVANCED),
    Field("bridge_vids", _("VLAN IDs"), placeholder="2-4094", when=("bridge_vlan_aware", "1"), layout=ADVANCED),
)
_ROUTING = (
    Field("routed-cidrs", _("Routed addresses"), placeholder="203.0.113.5 203.0.113.16/28", layout=ADVANCED),
    Field("forwarding", _("IP forwarding"), "check", layout=ADVANCED),
    Field("proxy-arp", _("Proxy ARP"), "check", layout=ADVANCED),
)
_MEMBERS = Field("slaves", _("Members"), "multiple", required=True)
_VLAN_ID = Field("vlan-id", _("VLAN ID"), "number", required=True, layout=INLINE)


@dataclass(frozen=True, slots=True)
class Form:
    """`change` takes the submitted values and a node, and returns that node's entry for the rollout API.
    `addresses` are the fields that follow the selection of nodes."""

    hosts: Sequence[Host]
    selected: Sequence[Host]
    change: Callable[[Values, Host], dict[str, object]]
    fields: tuple[Field, ...] = ()
    addresses: tuple[Field, ...] = ()


def new_bridge(hosts: Sequence[Host], _keys: Values) -> Form:
    ports = _choices(hosts, lambda host: _free(host, ("eth", "bond", "vlan")))
    hint = _("The bridge takes over its addresses, routes, DNS settings and MAC address.")
    fields = (
        Field("iface", _("Name"), value=_next_name(hosts, "vmbr"), required=True, layout=INLINE),
        Field("bridge_ports", _("Port"), "choice", choices=(*ports, _NONE), value=None, layout=INLINE),
        Field("take-over", _("Keep the port's configuration"), "check", hint, value=True),
        *_VLAN_AWARE,
        *_ROUTING,
    )
    return _creation("bridge", hosts, fields)


def new_bond(hosts: Sequence[Host], _keys: Values) -> Form:
    members = _choices(hosts, lambda host: _bondable(host, ""))
    hint = _("The bond takes over a member's addresses, and its place in a bridge.")
    fields = (
        Field("iface", _("Name"), value=_next_name(hosts, "bond"), required=True),
        replace(_MEMBERS, choices=members),
        *_bond_fields(members),
        Field("take-over", _("Keep the members' configuration"), "check", hint, value=True),
    )
    return _creation("bond", hosts, fields)


def new_vlan(hosts: Sequence[Host], _keys: Values) -> Form:
    parents = _choices(hosts, lambda host: _free(host, ("bridge", "bond", "eth")))
    fields = (
        Field("vlan-raw-device", _("Parent"), "choice", choices=parents, required=True, layout=INLINE),
        _VLAN_ID,
        Field("iface", _("Name"), placeholder=_("auto"), layout=ADVANCED),
    )
    return _creation("vlan", hosts, fields, "static")


def edit(hosts: Sequence[Host], keys: Values) -> Form:
    """Only the settings that the user has changed are sent, so that each node keeps its other ones."""
    name, (reference, having, alike) = keys["iface"], _having(hosts, keys)
    fields = [*_fields_of_type(reference, having), replace(_MTU, layout=Layout()), *_ROUTING, _COMMENT, _AUTOSTART]
    addresses = [each for suffix in _SUFFIXES for each in _address_fields(having, suffix, _NONE)]
    initial = {each.name: _value(reference, each.name) for each in (*fields, *addresses)}
    for host in having:
        row = host.interfaces[name]
        initial |= {f"cidr{suffix}-{host.node}": row.get(f"cidr{suffix}", "") for suffix in _SUFFIXES}

    def change(values: Values, host: Host) -> dict[str, object]:
        row, given = host.interfaces[name], _settings(values, host, (*fields, *addresses))
        changed = {key: value for key, value in given.items() if key in initial and value != initial[key]}
        for suffix in _SUFFIXES:
            cidr, method, gateway = (key + suffix for key in ("cidr", "method", "gateway"))
            if given[method] == "static" and (method in changed or given[cidr] != row.get(cidr, "")):
                changed |= {method: "static", cidr: given[cidr]}
                if _value(row, method) != "static":  # the gateway of a lease ends with it
                    changed[gateway] = given[gateway]
        settings = {key: value for key, value in changed.items() if value}
        if deleted := sorted(changed.keys() - settings.keys()):
            settings["delete"] = ",".join(deleted)
        return {"action": "update", "iface": name, "settings": {"type": row["type"], **settings}}

    def filled(field: Field) -> Field:
        return replace(field, value=initial[field.name] == "1" if field.kind == "check" else initial[field.name])

    return Form(having, alike, change, tuple(map(filled, fields)), tuple(map(filled, addresses)))


def delete(hosts: Sequence[Host], keys: Values) -> Form:
    reference, having, alike = _having(hosts, keys)
    has_ports = reference["type"] in ("bridge", "bond") and bool(ports_of(reference))
    fields = (Field("take-over", _("Move the configuration back to the port"), "check", value=True),) * has_ports

    def change(values: Values, host: Host) -> dict[str, object]:
        return {"action": "delete", "iface": keys["iface"], "settings": _settings(values, host, fields)}

    return Form(having, alike, change, fields)


def pending(hosts: Sequence[Host], _keys: Values) -> Form:
    having = [host for host in hosts if host.pending_digest]
    if not having:
        raise NotFound(gettext("There are no pending changes."))
    return Form(having, having, lambda _values, _host: {"action": "apply"})


def configuration(interface: Values) -> tuple[object, ...]:
    """Interfaces that have this in common are the same interface on different nodes."""
    keys = ("iface", "type", "state", "mtu", "bond_mode", "vlan-id", "bridge_vids", "comments", "read-only")
    return (
        *(interface.get(key) for key in keys),
        *(_value(interface, each.name) for each in _ROUTING),
        *ports_of(interface),
    )


def _creation(type_: str, hosts: Sequence[Host], own: tuple[Field, ...], method: str = "") -> Form:
    fields = (*own, replace(_MTU, layout=ADVANCED), _COMMENT, _AUTOSTART)
    unset = _NONE if type_ == "vlan" else ("", _("No new address"))
    first, *others = (each for suffix in _SUFFIXES for each in _address_fields(hosts, suffix, unset))
    addresses = (replace(first, value=method), *others)

    def change(values: Values, host: Host) -> dict[str, object]:
        settings = {key: value for key, value in _settings(values, host, (*fields, *addresses)).items() if value}
        for key in ("forwarding", "proxy-arp"):  # unless they are selected, a takeover keeps those of the port
            if settings.get(key) == "0":
                del settings[key]
        name = settings.pop("iface", "") or _vlan_name(settings["vlan-raw-device"], settings["vlan-id"])
        return {"action": "create", "iface": name, "settings": {"type": type_, **settings}}

    return Form(hosts, hosts, change, fields, addresses)


def _settings(values: Values, host: Host, fields: Iterable[Field]) -> dict[str, str]:
    """The node's own address fields go by the names of their parameters, and those of other nodes are left out."""
    own = {f"cidr{suffix}-{host.node}": f"cidr{suffix}" for suffix in _SUFFIXES}
    names = (each.name for each in fields if each.name in own or not each.name.startswith("cidr"))
    return {own.get(name, name): values[name] for name in names if name in values}


def _value(interface: Values, name: str) -> str:
    """As the field of that name submits it."""
    value = str(interface.get(name, ""))
    if name in ("autostart", "bridge_vlan_aware", "forwarding", "proxy-arp"):
        return value or "0"
    if name in ("bridge_ports", "slaves"):
        return ",".join(sorted(value.split()))
    return "" if name.startswith("method") and value == "manual" else " ".join(value.split())


def _address_fields(hosts: Sequence[Host], suffix: str, unset: tuple[str, str]) -> list[Field]:
    method, is_six = f"method{suffix}", bool(suffix)
    methods = (unset, *_METHODS, *((("auto", "SLAAC"),) if is_six else ()))
    static = Field("", "", when=(method, "static"), layout=Layout(inline=True, advanced=is_six))
    label = gettext("IPv6 address of {node}") if is_six else gettext("Address of {node}")
    return [
        Field(method, "IPv6" if is_six else "IPv4", "choice", choices=methods, layout=Layout(advanced=is_six)),
        *(
            replace(
                static,
                name=f"cidr{suffix}-{host.node}",
                label=label.format(node=host.node),
                placeholder=f"2001:db8::{number}/64" if is_six else f"192.0.2.{number}/24",
            )
            for number, host in enumerate(hosts, 11)
        ),
        replace(
            static,
            name=f"gateway{suffix}",
            label=_("IPv6 gateway") if is_six else _("Gateway"),
            layout=replace(static.layout, inline=False),
        ),
    ]


def _fields_of_type(interface: Values, hosts: Sequence[Host]) -> tuple[Field, ...]:
    name = interface["iface"]
    if interface["type"] == "bridge":

        def candidates(host: Host) -> list[Values]:
            own = (host.interfaces[each] for each in ports_of(host.interfaces[name]) if each in host.interfaces)
            return [*own, *_free(host, ("eth", "bond", "vlan"))]

        return Field("bridge_ports", _("Ports"), "multiple", choices=tuple(sorted(_choices(hosts, candidates)))), *(
            replace(each, layout=Layout()) for each in _VLAN_AWARE
        )
    if interface["type"] == "bond":
        members = tuple(sorted(_choices(hosts, lambda host: _bondable(host, name))))
        return replace(_MEMBERS, choices=members), *_bond_fields(members)
    return ()


def _bond_fields(members: Choices) -> tuple[Field, ...]:
    hint = _("active-backup works with any switch. 802.3ad requires LACP on the switch.")
    modes, policies = (tuple((each, each) for each in names) for names in (BOND_MODES, HASH_POLICIES))
    primaries = (_NONE, *((name, name) for name, _label in members))
    return (
        Field("bond_mode", _("Mode"), "choice", hint, choices=modes, value=_DEFAULT_BOND_MODE),
        Field(
            "bond-primary",
            _("Primary member"),
            "choice",
            choices=primaries,
            when=("bond_mode", _DEFAULT_BOND_MODE),
            layout=ADVANCED,
        ),
        Field(
            "bond_xmit_hash_policy",
            _("Hash policy"),
            "choice",
            choices=(("", _("Default")), *policies),
            when=("bond_mode", *HASHING_MODES),
        ),
    )


def _having(hosts: Sequence[Host], keys: Values) -> tuple[Values, list[Host], list[Host]]:
    """The interface of the table's row, the nodes that have one of its name and type, and those of the row."""
    name = keys["iface"]
    rows = {host.node: row for host in hosts if (row := host.interfaces.get(name)) and row.get("state") != "deleted"}
    if (reference := rows.get(keys["node"])) is None:
        raise NotFound(gettext("This item no longer exists."))
    having = [host for host in hosts if host.node in rows and rows[host.node]["type"] == reference["type"]]
    return reference, having, [host for host in having if configuration(rows[host.node]) == configuration(reference)]


def _usable(host: Host, types: Sequence[str]) -> list[Values]:
    rows = host.interfaces.values()
    return [row for row in rows if row["type"] in types and row.get("state") != "deleted" and not row.get("nat")]


def _free(host: Host, types: Sequence[str]) -> list[Values]:
    """Those that are not the port of a bridge or the member of a bond."""
    taken = {port for row in _usable(host, ("bridge", "bond")) for port in ports_of(row)}
    return [row for row in _usable(host, types) if row["iface"] not in taken]


def _bondable(host: Host, bond: str) -> list[Values]:
    taken = {port for row in _usable(host, ("bond",)) if row["iface"] != bond for port in ports_of(row)}
    return [row for row in _usable(host, ("eth",)) if row["iface"] not in taken]


def _choices(hosts: Sequence[Host], candidates: Callable[[Host], Iterable[Values]]) -> Choices:
    """The interface with the gateway comes first: guests on it are reachable the same way as their node."""
    found: dict[str, list[Values]] = {}
    for host in hosts:
        for row in candidates(host):
            found.setdefault(row["iface"], []).append(row)

    def label(name: str) -> str:
        rows, notes = found[name], []
        if any("gateway" in row for row in rows):
            notes.append(gettext("default route"))
        if len(rows) < len(hosts):
            notes.append(gettext("on {count} of {total} nodes").format(count=len(rows), total=len(hosts)))
        return f"{name} ({', '.join(notes)})" if notes else name

    names = sorted(found, key=lambda name: (not any("gateway" in row for row in found[name]), name))
    return tuple((name, label(name)) for name in names)


def _next_name(hosts: Sequence[Host], prefix: str) -> str:
    """The first that some node lacks, so that a node which joined later gets the same names."""
    names = (f"{prefix}{number}" for number in count())
    return next(name for name in names if not hosts or not all(name in host.interfaces for host in hosts))


def _vlan_name(parent: str, vlan_id: str) -> str:
    if not vlan_id.isdecimal():
        return "vlan"  # the API then reports the invalid ID, and not a name that the user never entered
    dotted = f"{parent}.{vlan_id}"
    return dotted if len(dotted) <= NAME_MAX else f"vlan{vlan_id}"
