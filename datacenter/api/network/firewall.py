"""…/firewall of the cluster, a node and a guest: options, rules, groups, sets and aliases. Any node answers for all."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from cluster.control.firewall_requests import ChangeFirewall, FirewallConfig, FirewallNames, Part, ReadFirewall
from cluster.errors import NotFound
from cluster.formats.bounds import is_whole
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Handler, OpenRow, Parameters
from datacenter.api.guests.vms import OfGuest, OfNode
from datacenter.api.network import firewall_parameters as takes
from datacenter.api.parameter_tables import Fields, parameters, texts
from datacenter.api.pass_through import listed
from datacenter.api.permission import SIGNED_IN, Permission, perm
from datacenter.api.types import Count, Filter, Text

_IN_PATH: Fields = {"pos": Count, "group": Filter, "name": Filter, "cidr": Text}
_ACTS: dict[str, Any] = {"POST": "add", "PUT": "change", "DELETE": "remove"}
_VERBS = {"POST": "Create", "PUT": "Update", "DELETE": "Delete"}
# Of each part: the parameter that names its section, and the one that names a row.
_NAMED_BY: dict[Part, tuple[str, str]] = {
    "options": ("", ""), "rules": ("group", "pos"), "aliases": ("", "name"), "entries": ("name", "cidr"),
    "sets": ("", "name"), "groups": ("", "group"),
}  # fmt: skip
_MISSING = {"rules": "no rule at position {}", "aliases": "no such alias '{}'", "entries": "no such IP/Network '{}'"}


@dataclass(frozen=True, slots=True)
class Scope:
    path: str
    place: str
    base: type[Parameters]
    options: Fields
    privileges: tuple[str, str] = ("Sys.Audit", "Sys.Modify")

    async def file(self, call: Call, asked: Any) -> FirewallConfig:
        return await gateway.call(ReadFirewall(self.place.format(**texts(asked)), call.user))


CLUSTER = Scope("/cluster/firewall", "/", Parameters, takes.CLUSTER_OPTIONS)
NODE = Scope("/nodes/{node}/firewall", "/nodes/{node}", OfNode, takes.NODE_OPTIONS)
GUESTS = tuple(
    Scope(
        f"/nodes/{{node}}/{type_}/{{vmid}}/firewall",
        "/vms/{vmid}",
        OfGuest,
        takes.GUEST_OPTIONS,
        ("VM.Audit", "VM.Config.Network"),
    )
    for type_ in ("qemu", "lxc")
)


def rows_of(file: FirewallConfig, part: Part, section: str = "") -> list[dict[str, Any]]:
    """As the API lists them. Raises NotFound."""
    if part in ("sets", "groups"):
        sections = file["sets"] if part == "sets" else file["groups"]
        rows = [_named(_NAMED_BY[part][1], name, each["comment"]) for name, each in sorted(sections.items())]
    elif section:
        sections, title = (file["sets"], "IPSet") if part == "entries" else (file["groups"], "security group")
        if section.lower() not in sections:
            raise NotFound(f"no such {title} '{section}'")
        rows = sections[section.lower()]["rows"]
    else:
        rows = file["rules"] if part == "rules" else file["aliases"]
    return [
        row | {key: int(row[key]) for key in ("enable", "nomatch", "ipversion") if key in row}
        | {"digest": file["digest"]} | ({"pos": position} if part == "rules" else {})
        | (_version(row["cidr"]) if part == "aliases" else {})
        for position, row in enumerate(rows)
    ]  # fmt: skip


def _named(key: str, name: str, comment: str) -> dict[str, Any]:
    return {key: name} | ({"comment": comment} if comment else {})


def _version(address: str) -> dict[str, int]:
    return {"ipversion": 6} if ":" in address else {"ipversion": 4} if address[:1].isdecimal() else {}


def _reading(scope: Scope, part: Part, *, one: bool) -> Handler:
    async def read(call: Call, asked: Any) -> Any:
        file, given, (section, key) = await scope.file(call, asked), texts(asked), _NAMED_BY[part]
        if part == "options":
            options = {name: file["holds"].get(name, text) for name, text in file["options"].items()}
            numbers = {name: int(text) for name, text in options.items() if is_whole(text) and name != "log_ratelimit"}
            return options | numbers | {"digest": file["digest"]}
        rows = rows_of(file, part, given.get(section, ""))
        if not one:
            return rows
        if (found := next((row for row in rows if str(row[key]).lower() == given[key].lower()), None)) is None:
            reason = _MISSING[part].format(given[key])
            raise NotFound(reason, fields={} if part == "rules" else {key: reason})  # a field causes the status 400
        # Proxmox VE returns the position of a single rule as a string, and clients decode it as one.
        return found | ({"pos": str(found["pos"])} if part == "rules" else {})

    return read


def _changing(scope: Scope, part: Part, method: str) -> Handler:
    async def change(call: Call, asked: Any) -> None:
        given, (section, key), act = texts(asked), _NAMED_BY[part], _ACTS[method]
        apart = {"node", "vmid", "pos", "delete", "rename", section, *takes.CHANGE}
        values = {name: text for name, text in given.items() if name not in apart}
        deleted = dict.fromkeys(listed(given.get("delete", "")), "")
        values = values | deleted if part == "rules" else deleted | values  # the precedence in Proxmox VE
        item = "" if act == "add" else given.get(key, "")
        if part in ("sets", "groups"):  # here `rename` is the old name, of an alias the new one
            values["name"] = values.pop(key)
            act, item = ("change", given["rename"]) if "rename" in given else (act, item)
        elif "rename" in given:
            values["name"] = given["rename"]
        await gateway.call(ChangeFirewall(
            scope.place.format(**given), part, act, values, item, given.get(section, ""), asked.digest or "",
            asked.trial or 0, "" if asked.anyway else call.address, call.user,
        ))  # fmt: skip

    return change


async def groups(call: Call, _asked: Any) -> list[dict[str, Any]]:
    names = await gateway.call(FirewallNames(call.user))
    return [_named("group", *each) | {"digest": names["digest"]} for each in sorted(names["groups"].items())]


async def macros(call: Call, _asked: Any) -> list[dict[str, str]]:
    names = await gateway.call(FirewallNames(call.user))
    return [{"macro": name, "descr": text} for name, text in names["macros"].items()]


def _references(scope: Scope) -> Handler:
    async def references(call: Call, asked: Any) -> list[dict[str, Any]]:
        shared = await gateway.call(FirewallNames(call.user))
        names: dict[str, dict[str, dict[str, str]]] = {"dc": {"aliases": shared["aliases"], "sets": shared["sets"]}}
        if scope is not CLUSTER:
            file, parts = await scope.file(call, asked), list[Part](("aliases", "sets"))
            names["guest"] = {
                part: {row["name"]: row.get("comment", "") for row in rows_of(file, part)} for part in parts
            }

        def reference(whose: str, part: str, name: str) -> str:
            """Without a scope, a guest's own name takes precedence."""
            is_hidden = whose == "dc" and name.lower() in map(str.lower, names.get("guest", {}).get(part, ()))
            return f"dc/{name.lower()}" if is_hidden else name.lower()

        return [
            _named("name", name, comment) | {"type": type_, "ref": sign + reference(whose, part, name), "scope": whose}
            for whose, its in names.items()
            for type_, part, sign in (("alias", "aliases", ""), ("ipset", "sets", "+"))
            for name, comment in its[part].items()
            if asked.type in (None, type_)
        ]

    return references


def endpoint(
    scope: Scope, method: Any, below: str, summary: str, handler: Handler, fields: Fields, returns: Any = None,
    permission: Permission | None = None, on_node: bool = False,
) -> Endpoint:  # fmt: skip
    in_path = {f"{name}*": _IN_PATH[name] for name in re.findall(r"{(\w+)}", below)}
    title = "".join(map(str.capitalize, re.findall(r"\w+", f"{method} {scope.path}{below}")))
    return Endpoint(
        method, scope.path + below, summary, handler,
        permission or perm(scope.place, scope.privileges[method != "GET"]),
        parameters(title, scope.base, in_path | fields), returns, on_node, deep=below.endswith("{cidr}"),
    )  # fmt: skip


def _change(scope: Scope, method: str, below: str, part: Part, what: str, fields: Fields) -> Endpoint:
    summary = f"{_VERBS[method]} {what}."
    return endpoint(scope, method, below, summary, _changing(scope, part, method), fields | takes.CHANGE)


def _list(scope: Scope, below: str, part: Part, what: str, new: Fields, changed: Fields) -> Iterator[Endpoint]:
    one = f"{below}/{{{_NAMED_BY[part][1]}}}"
    ignored: Fields = {"type": Filter, "full": bool} if scope is NODE else {}  # published by 0.1.0
    summary = "List the entries of an IP set." if part == "entries" else f"List the firewall {part}."
    yield endpoint(scope, "GET", below, summary, _reading(scope, part, one=False), ignored, list[OpenRow])
    yield endpoint(scope, "GET", one, f"Get {what}.", _reading(scope, part, one=True), {}, OpenRow)
    for method, path, fields in (("POST", below, new), ("PUT", one, changed), ("DELETE", one, {})):
        yield _change(scope, method, path, part, what, fields)


def _endpoints(scope: Scope) -> Iterator[Endpoint]:
    yield endpoint(
        scope, "GET", "/options", "Get the firewall options.", _reading(scope, "options", one=True), {}, OpenRow
    )
    yield _change(scope, "PUT", "/options", "options", "the firewall options", scope.options | takes.DELETE)
    yield from _list(scope, "/rules", "rules", "a firewall rule", takes.NEW_RULE, takes.CHANGED_RULE)
    if scope is NODE:
        return
    yield from _list(scope, "/aliases", "aliases", "a firewall alias", takes.ALIAS, takes.ALIAS | {"rename": Filter})
    yield endpoint(scope, "GET", "/ipset", "List the IP sets.", _reading(scope, "sets", one=False), {}, list[OpenRow])
    yield _change(scope, "POST", "/ipset", "sets", "or rename an IP set", takes.SECTION | {"name*": Filter})
    yield _change(scope, "DELETE", "/ipset/{name}", "sets", "an IP set", {"force": bool})
    yield from _list(scope, "/ipset/{name}", "entries", "an IP set entry", takes.ENTRY, takes.ENTRY)
    filters: Fields = {"type": Filter, "full": bool}  # `full` was published by 0.1.0, and is ignored
    yield endpoint(
        scope,
        "GET",
        "/refs",
        "List the aliases and IP sets that rules can reference.",
        _references(scope),
        filters,
        list[OpenRow],
    )


ENDPOINTS = (
    *(each for scope in (CLUSTER, NODE, *GUESTS) for each in _endpoints(scope)),
    endpoint(CLUSTER, "GET", "/macros", "List the firewall macros.", macros, {}, list[OpenRow], SIGNED_IN),
    endpoint(CLUSTER, "GET", "/groups", "List the security groups.", groups, {}, list[OpenRow], SIGNED_IN),
    _change(CLUSTER, "POST", "/groups", "groups", "or rename a security group", takes.SECTION | {"group*": Filter}),
    _change(CLUSTER, "DELETE", "/groups/{group}", "groups", "a security group", {}),
    *_list(CLUSTER, "/groups/{group}", "rules", "a firewall rule", takes.NEW_RULE, takes.CHANGED_RULE),
)
