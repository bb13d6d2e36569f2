"""The dialog that checks a host network change on the selected nodes, and then applies it or saves it as pending."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import Conflict, Forbidden, InvalidInput, QuireError
from cluster.message import Message, joined, listed
from datacenter.api.internal_call import ask
from datacenter.api.network.network_rollout import PATH
from datacenter.configs.content import DiffLine, diff_lines
from datacenter.networks import hosts, progress
from datacenter.networks.hosts import Host, grouped
from datacenter.networks.interface_forms import Form
from datacenter.sheets.actions import Action, ApiCall, Dialog, Guard, ShowResult
from datacenter.sheets.context import etag_of
from datacenter.sheets.fields import Field, Values
from datacenter.sheets.privileges import Privileges

CONFIRM_S = 120
NODES_NAMED = 5
_CALLS = {"create": ("POST", ""), "update": ("PUT", "/{iface}"), "delete": ("DELETE", "/{iface}")}
Builder = Callable[[Sequence[Host], Values], Form]


def may(privs: Privileges, row: Values) -> bool:
    return privs.holds("Sys.Modify", f"/nodes/{row['node']}") if row else privs.holds_within("Sys.Modify", "/nodes")


GUARD = Guard(may, _("Requires Sys.Modify on the node."))


def action(name: str, label: str, build: Builder, **more: Any) -> Action:
    """A dialog with the fields of `build`, the nodes and their check results."""
    defaults: dict[str, Any] = {
        "dialog": Dialog(template="networks/_change.html", submit=_("Apply")),
        "run": _submit,
        "on_success": ShowResult(lambda result: "networks/_progress_dialog.html" if result else ""),
        "guard": GUARD,
    }
    return Action(name, label, ApiCall("POST", PATH), prepare=partial(_prepare, build), **defaults | more)


def diff(changes: str) -> list[DiffLine]:
    return [line for line in diff_lines(changes.splitlines()) if line.kind != "place"]


async def _prepare(build: Builder, request: Any, action: Action, keys: Values) -> Action:
    every = await hosts.load(request)
    if not (usable := [host for host in every if host.may_modify]):
        raise Forbidden(gettext("This requires Sys.Audit and Sys.Modify on a node that is online."))
    form = build(usable, keys)
    absent = ", ".join(host.node for host in every if host.error)
    nodes = Field(
        "nodes",
        _("Nodes"),
        "multiple",
        gettext("Unavailable: {nodes}").format(nodes=absent) if absent else "",
        choices=tuple((host.node, host.node) for host in form.hosts),
        value=[host.node for host in form.selected],
    )
    # The digests of the pending changes that existed when the dialog opened. Later ones are refused.
    digests = (Field(f"digest-{host.node}", "", "hidden", value=host.pending_digest) for host in form.hosts)
    fields = (*form.fields, nodes, *form.addresses, *digests)
    title = gettext(action.title).format(name=keys["iface"]) if action.keys else action.title
    return replace(
        action, title=title, fields=fields, call=replace(action.call, convert=partial(_changes, form, fields))
    )


def _changes(form: Form, fields: Sequence[Field], values: dict[str, Any]) -> dict[str, Any]:
    selected = [host for host in form.hosts if host.node in values["nodes"].split(",")]
    if not selected:
        raise InvalidInput("no node", fields={"nodes": gettext("Select at least one node.")})
    addresses = (f"cidr{suffix}-{host.node}" for host in selected for suffix in ("", "6"))
    if missing := [name for name in addresses if values.get(name) == ""]:
        raise InvalidInput("missing input", fields=dict.fromkeys(missing, gettext("This field is required.")))
    changes = [
        {"node": host.node, "digest": values[f"digest-{host.node}"], **form.change(values, host)} for host in selected
    ]
    return {"changes": changes, "fields": {each.name for each in fields}}


async def check(request: Any, given: Values) -> dict[str, Any]:
    """The context of the check results. Nodes with the same result share an entry."""
    changes = given["changes"]
    rows = await ask(request, "POST", f"{PATH}/check", {"changes": json.dumps(changes)})
    with_pending = [each["node"] for each in changes if each["digest"] and each["action"] != "apply"]
    notices = [with_pending, [[row["node"], *row["warnings"]] for row in rows if row["warnings"]]]
    groups = grouped(rows, lambda row: (row["changes"], row.get("error"), *row["warnings"]))
    return {
        "results": [
            {**group[0], "nodes": [row["node"] for row in group], "diff": diff(group[0]["changes"])}
            for group in sorted(groups, key=lambda group: "error" not in group[0])
        ],
        "errors": _errors(rows, given),
        "with_pending": with_pending,
        "needs_confirmation": any(row["confirm"] for row in rows),
        "notices": etag_of(notices) if any(notices) else "",
    }


def _errors(rows: Sequence[Values], given: Values) -> dict[str, str]:
    """By field. An error names its nodes, unless all have it or the field is that of one node."""
    found: dict[str, dict[str, list[str]]] = {}
    for row in (each for each in rows if "error" in each):
        for key, reason in (row.get("errors") or {"nodes": row["error"]}).items():
            name = next(each for each in (f"{key}-{row['node']}", key, "nodes") if each in given["fields"])
            found.setdefault(name, {}).setdefault(reason, []).append(row["node"])

    def sentence(name: str, reason: str, nodes: list[str]) -> str:
        if name.startswith("cidr") or len(nodes) == len(given["changes"]):
            return reason
        return Message("{node}: {reason}", node=listed(nodes, NODES_NAMED), reason=reason)

    return {name: joined(sentence(name, *each) for each in reasons.items()) for name, reasons in found.items()}


async def _submit(request: Any, given: dict[str, Any]) -> Values | None:
    if request.POST.get("save"):
        await _save(request, given)
        return None
    checked = await check(request, given)
    if checked["errors"]:
        raise InvalidInput("refused", fields=checked["errors"])
    if checked["notices"] not in ("", request.POST.get("reviewed")):
        raise Conflict(gettext("The check has warnings. Review them, then click Apply again."))
    upid = await ask(request, "POST", PATH, {"changes": json.dumps(given["changes"]), "timeout": CONFIRM_S})
    return await progress.context(request, upid)


async def _save(request: Any, given: Values) -> None:
    """The check is skipped: a pending change may be incomplete, as long as a later one completes it."""
    saved: list[str] = []
    for change in (each for each in given["changes"] if each["action"] in _CALLS):
        node, (method, suffix) = change["node"], _CALLS[change["action"]]
        try:
            await ask(
                request, method, hosts.PATH + suffix, {**change["settings"], "node": node, "iface": change["iface"]}
            )
        except QuireError as error:
            errors = _errors([{"node": node, "error": error.message, "errors": error.fields}], given)
            if saved:
                note = Message("The change is already pending on {nodes}.", nodes=listed(saved, NODES_NAMED))
                errors["nodes"] = joined(filter(None, (errors.get("nodes"), note)))
            raise InvalidInput("refused", fields=errors) from None
        saved.append(node)


async def revert(request: Any, given: dict[str, Any]) -> None:
    for change in given["changes"]:
        await ask(request, "DELETE", hosts.PATH, {"node": change["node"], "digest": change["digest"]})
