"""/cluster/ha: resources, rules and groups. How it stands is `ha_status.py`."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from msgspec import Meta

from cluster.control import availability_requests as ask
from cluster.errors import NotFound
from cluster.message import joined
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, OpenRow, Parameters
from datacenter.api.parameter_tables import Fields, parameters, texts
from datacenter.api.permission import AUDIT, perm
from datacenter.api.types import Digest, Filter, NodeName, Text, WordList

PATH = "/cluster/ha"
CHANGE = perm("/", "Sys.Console")
Sid = Annotated[
    str,
    Meta(pattern=r"\A(?:(?:vm|ct):)?[0-9]{1,9}\Z", max_length=12, description="an HA resource ID, like vm:100 or 100"),
]
RuleName = Annotated[
    str, Meta(pattern=r"\A\w[\w.+:@-]*\Z", max_length=128, description="a name (letters, digits, . - _)")
]
GroupName = Annotated[
    str, Meta(pattern=r"\A[A-Za-z][A-Za-z0-9_-]+\Z", max_length=100, description="a name (letters, digits, - _)")
]
Tries = Annotated[int, Meta(ge=0, lt=10**9, description="a whole number; at most 100 attempts are made")]
Comment = Annotated[str, Meta(max_length=4096, description="text of at most 4096 characters")]
Listing = Annotated[str, Meta(max_length=65536, description="a comma-separated list of names", extra={"list": True})]
RuleType = Literal["node-affinity", "resource-affinity"]

# `after` is Quire's own.
RESOURCE: Fields = {
    "sid*": Sid, "state": Literal["started", "stopped", "enabled", "disabled", "ignored"], "max_restart": Tries,
    "max_relocate": Tries, "failback": bool, "auto-rebalance": bool, "after": Text, "comment": Comment,
    "group": GroupName,
}  # fmt: skip
RULE: Fields = {
    "rule*": RuleName, "resources": Listing, "nodes": Listing, "strict": bool,
    "affinity": Literal["positive", "negative"], "disable": bool, "comment": Comment,
}  # fmt: skip
GROUP: Fields = {"group*": GroupName, "nodes": Listing, "restricted": bool, "nofailback": bool, "comment": Comment}
CHANGED: Fields = {"delete": WordList, "digest": Digest}
LISTED: Fields = {"type": Filter, "full": bool}  # `full` was published by 0.1.0, and is ignored


class ResourceRow(OpenRow, kw_only=True):
    sid: str
    type: str
    state: str


class RuleRow(OpenRow, kw_only=True):
    rule: str
    type: str
    resources: str


class HaGroup(OpenRow, kw_only=True):
    group: str


def endpoint(
    method: Any, path: str, summary: str, handler: Any, fields: Fields, returns: Any = None, **more: Any
) -> Endpoint:
    title = "Ha" + "".join(
        word.capitalize() for word in (method, *path.replace("-", "/").replace("{", "").replace("}", "").split("/"))
    )
    permission = more.pop("permission", AUDIT if method == "GET" else CHANGE)
    return Endpoint(
        method, PATH + path, summary, handler, permission, parameters(title, Parameters, fields), returns, **more
    )


def _rows(response: ask.ConfigFile) -> list[dict[str, Any]]:
    """Without what says nothing."""
    return [
        {key: value for key, value in row.items() if value not in ("", []) and (key, value) != ("disable", 0)}
        | {"digest": response["digest"]}
        for row in response["rows"]
    ]


def _changed(asked: Any, *others: str) -> dict[str, Any]:
    given = {name: text for name, text in texts(asked).items() if name not in others}
    delete = given.pop("delete", "").replace(";", ",").replace(",", " ").split()
    return {"delete": delete, "digest": given.pop("digest", ""), "values": given}


def _is_named(sid: str, text: str) -> bool:
    return text in (sid, sid.partition(":")[2])


async def resources(call: Call, asked: Any) -> list[dict[str, Any]]:
    return [row for row in _rows(await gateway.call(ask.Resources(call.user))) if asked.type in (None, row["type"])]


async def resource(call: Call, asked: Any) -> dict[str, Any]:
    for row in _rows(await gateway.call(ask.Resources(call.user))):
        if _is_named(row["sid"], asked.sid):
            return row
    raise ask.missing_resource(asked.sid)


async def add_resource(call: Call, asked: Any) -> None:
    sid = asked.sid if ":" in asked.sid or asked.type is None else f"{asked.type}:{asked.sid}"
    await gateway.call(ask.ChangeResource(sid, "add", user=call.user, **_changed(asked, "sid", "type")))


async def change_resource(call: Call, asked: Any) -> None:
    await gateway.call(ask.ChangeResource(asked.sid, "change", user=call.user, **_changed(asked, "sid")))


async def remove_resource(call: Call, asked: Any) -> None:
    await gateway.call(ask.ChangeResource(asked.sid, "remove", purge=asked.purge is not False, user=call.user))


async def migrate(call: Call, asked: Any) -> ask.MoveResult:
    return await gateway.call(ask.MoveResource(asked.sid, asked.node, "migrate", call.user))


async def relocate(call: Call, asked: Any) -> ask.MoveResult:
    return await gateway.call(ask.MoveResource(asked.sid, asked.node, "relocate", call.user))


async def retry(call: Call, asked: Any) -> None:
    await gateway.call(ask.Command("retry", asked.sid, user=call.user))


async def _rule_rows(call: Call) -> list[dict[str, Any]]:
    rows = _rows(await gateway.call(ask.Rules(call.user)))
    return [row | {"errors": {"resources": joined(row["errors"])}} if "errors" in row else row for row in rows]


async def rules(call: Call, asked: Any) -> list[dict[str, Any]]:
    return [
        row
        for row in await _rule_rows(call)
        if asked.type in (None, row["type"])
        and (asked.resource is None or any(_is_named(sid, asked.resource) for sid in row["resources"].split(",")))
    ]


async def rule(call: Call, asked: Any) -> dict[str, Any]:
    for row in await _rule_rows(call):
        if row["rule"] == asked.rule:
            return row
    raise NotFound(f"no such ha rule '{asked.rule}'")


async def add_rule(call: Call, asked: Any) -> None:
    await gateway.call(ask.ChangeRule(asked.rule, "add", asked.type, user=call.user, **_changed(asked, "rule", "type")))


async def change_rule(call: Call, asked: Any) -> None:
    changed = _changed(asked, "rule", "type")
    await gateway.call(ask.ChangeRule(asked.rule, "change", asked.type or "", user=call.user, **changed))


async def remove_rule(call: Call, asked: Any) -> None:
    await gateway.call(ask.ChangeRule(asked.rule, "remove", user=call.user))


async def groups(call: Call, _params: Any) -> list[dict[str, Any]]:
    return _rows(await gateway.call(ask.HaGroups(call.user)))


async def group(call: Call, params: Any) -> dict[str, Any]:
    for row in await groups(call, params):
        if row["group"] == params.group:
            return row
    raise NotFound(f"no such ha group '{params.group}'")


async def add_group(call: Call, params: Any) -> None:
    await gateway.call(ask.ChangeHaGroup(params.group, "add", user=call.user, **_changed(params, "group", "type")))


async def change_group(call: Call, params: Any) -> None:
    await gateway.call(ask.ChangeHaGroup(params.group, "change", user=call.user, **_changed(params, "group")))


async def remove_group(call: Call, params: Any) -> None:
    await gateway.call(ask.ChangeHaGroup(params.group, "remove", user=call.user))


async def notes(call: Call, _asked: Any) -> list[str]:
    return [note for asked in (ask.Resources, ask.Rules) for note in (await gateway.call(asked(call.user)))["notes"]]


ONE, KIND, MOVE = "/resources/{sid}", Literal["vm", "ct"], {"sid*": Sid, "node*": NodeName}
ENDPOINTS = (
    endpoint("GET", "/resources", "List the HA resources.", resources, LISTED, list[ResourceRow]),
    endpoint("POST", "/resources", "Add a guest as an HA resource.", add_resource, RESOURCE | {"type": KIND}),
    endpoint("GET", ONE, "Get the configuration of an HA resource.", resource, {"sid*": Sid}, ResourceRow),
    endpoint("PUT", ONE, "Update an HA resource.", change_resource, RESOURCE | CHANGED),
    endpoint("DELETE", ONE, "Remove a guest from HA management.", remove_resource, {"sid*": Sid, "purge": bool}),
    endpoint(
        "POST", f"{ONE}/migrate", "Live-migrate an HA resource and the resources that must stay with it.", migrate,
        MOVE, OpenRow,
    ),
    endpoint(
        "POST", f"{ONE}/relocate",
        "Restart an HA resource on another node, along with the resources that must stay with it.", relocate, MOVE,
        OpenRow,
    ),
    endpoint("POST", f"{ONE}/retry", "Retry an HA resource that is in the error state.", retry, {"sid*": Sid}),
    endpoint("GET", "/rules", "List the HA affinity rules.", rules, LISTED | {"resource": Text}, list[RuleRow]),
    endpoint("POST", "/rules", "Create an HA rule.", add_rule, RULE | {"type*": RuleType}),
    endpoint("GET", "/rules/{rule}", "Get an HA rule.", rule, {"rule*": RuleName}, RuleRow),
    endpoint("PUT", "/rules/{rule}", "Update an HA rule.", change_rule, RULE | CHANGED | {"type": RuleType}),
    endpoint("DELETE", "/rules/{rule}", "Delete an HA rule.", remove_rule, {"rule*": RuleName}),
    endpoint("GET", "/groups", "List the HA groups.", groups, {}, list[HaGroup]),
    endpoint("POST", "/groups", "Create an HA group.", add_group, GROUP | {"type": Literal["group"]}),
    endpoint("GET", "/groups/{group}", "Get an HA group.", group, {"group*": GroupName}, HaGroup),
    endpoint("PUT", "/groups/{group}", "Update an HA group.", change_group, GROUP | CHANGED),
    endpoint("DELETE", "/groups/{group}", "Delete an HA group without members.", remove_group, {"group*": GroupName}),
    endpoint("GET", "/notes", "List the ignored entries in the HA configuration files.", notes, {}, list[str]),
)  # fmt: skip
