"""The buttons Scan and Test access of the Add storage dialogs. The form is posted, because it may hold a password."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext
from django.views.decorators.http import require_POST

from cluster import codec
from cluster.errors import InvalidInput, NotFound, QuireError
from datacenter.api import internal_call
from datacenter.pages import fragment
from datacenter.session.page import page
from datacenter.sheets import forms
from datacenter.storage.tables import STORAGES
from datacenter.storage.types import TYPES

_SCAN = "/nodes/{node}/scan"


@require_POST
@page
async def scan(request: Any, kind: str) -> HttpResponse:
    """A share is listed by the first node. Local pools are collected from all of them."""
    if kind not in TYPES or not TYPES[kind].scanned:
        raise NotFound(gettext("Page not found."))
    nodes = await _nodes(request)
    results = await _on_each(
        nodes if kind in ("zfspool", "lvmthin") else nodes[:1], lambda node: _found(request, kind, node)
    )
    found = sorted({name for names in results.values() if isinstance(names, list) for name in names})
    problem = None if found else next((each for each in results.values() if isinstance(each, QuireError)), None)
    if isinstance(problem, InvalidInput):
        return fragment(request, "sheets/_errors.html", error=problem)
    return fragment(request, "storage/_scanned.html", found=found, field=TYPES[kind].scanned, problem=problem)


@require_POST
@page
async def test(request: Any, kind: str) -> HttpResponse:
    if (action := STORAGES.action(f"add-{kind}")) is None:
        raise NotFound(gettext("Page not found."))
    form = request.POST.copy()
    form["storage"] = "untitled"  # the test needs no name
    try:
        given = {key: value for key, value in forms.read(action, form).items() if key != "storage"}
    except InvalidInput as error:
        return fragment(request, "sheets/_errors.html", error=error)
    results = await _on_each(
        await _nodes(request), lambda node: internal_call.ask(request, "POST", f"{_SCAN}/test", {**given, "node": node})
    )
    if invalid := next((each for each in results.values() if isinstance(each, InvalidInput)), None):
        return fragment(request, "sheets/_errors.html", error=invalid)
    rows = [
        {"node": node, "problem": each.message} if isinstance(each, QuireError) else {"node": node, **each}
        for node, each in results.items()
    ]
    return fragment(request, "storage/_tested.html", rows=sorted(rows, key=lambda row: "problem" not in row))


async def _nodes(request: Any) -> list[str]:
    """Those that the form has selected, or else all; the online ones first."""
    rows = sorted(await internal_call.ask(request, "GET", "/nodes"), key=lambda row: row["status"] != "online")
    chosen = request.POST.getlist("nodes")
    return [row["node"] for row in rows if "witness" not in row and (not chosen or row["node"] in chosen)]


async def _on_each(nodes: list[str], ask: Callable[[str], Awaitable[Any]]) -> dict[str, Any]:
    """The result or the error of each node."""

    async def one(node: str) -> Any:
        try:
            return await ask(node)
        except QuireError as error:
            return error

    return dict(zip(nodes, await asyncio.gather(*map(one, nodes)), strict=True))


async def _found(request: Any, kind: str, node: str) -> list[str]:
    async def rows(method: str, name: str, *fields: str, **more: str) -> list[dict[str, str]]:
        typed = {each: request.POST.get(each, "") for each in fields}
        given = {key: value if key == "password" else value.strip() for key, value in typed.items() if value}
        return list(
            codec.to_builtins(
                await internal_call.ask(request, method, f"{_SCAN}/{name}", {"node": node, **given, **more})
            )
        )

    if kind == "nfs":
        return [each["path"] for each in await rows("GET", "nfs", "server")]
    if kind == "cifs":
        return [each["share"] for each in await rows("GET", "cifs", "server", "username", "password", "domain")]
    if kind == "zfspool":
        return [each["pool"] for each in await rows("GET", "zfs")]
    if kind == "lvmthin":
        groups = [each["vg"] for each in await rows("GET", "lvm")]
        return [f"{group}/{each['lv']}" for group in groups for each in await rows("GET", "lvmthin", vg=group)]
    return [each["name"] for each in await rows("POST", "ceph", "monhost", "username", "keyring", type=kind)]
