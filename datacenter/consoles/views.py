"""A guest's console or a node's shell. It is a separate document, in its own window or in a frame, because noVNC and
xterm.js need inline styles. A WebSocket at the same URL carries the console's data (`sockets.py`).
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from django.http import HttpResponse, HttpResponseRedirect
from django.shortcuts import render
from django.urls import reverse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET

from cluster.errors import Forbidden, NotFound
from datacenter.api import internal_call
from datacenter.api.call import Call
from datacenter.api.permission import perm, permitted
from datacenter.headers import CONTENT_SECURITY_POLICY
from datacenter.machines import listed
from datacenter.pages import needs
from datacenter.session.page import page
from datacenter.summary.views import landing_page

POLICY = CONTENT_SECURITY_POLICY.replace("style-src 'self'", "style-src 'self' 'unsafe-inline'")
EMBEDDED_POLICY = POLICY.replace("frame-ancestors 'none'", "frame-ancestors 'self'")
VMID = re.compile(r"[1-9][0-9]{2,8}")
NODE = re.compile(r"[A-Za-z0-9-]{1,63}")
KINDS = {"screen": _("Display"), "text": _("Serial")}
# What browsers and phones do not hand on, or have no key for.
KEYS = {
    "screen": (
        "Ctrl+Alt+Del", "Ctrl+Alt+Backspace", *(f"Ctrl+Alt+F{number}" for number in range(1, 8)), "Alt+Tab", "Alt+F4",
        "Super", "Esc", "Tab", "Print",
    ),
    "text": ("Ctrl+C", "Ctrl+D", "Ctrl+Z", "Ctrl+L", "Esc", "Tab", "↑", "↓", "size"),
}  # fmt: skip
CAPS = {
    "Ctrl": _("Ctrl"), "Del": _("Del"), "Backspace": _("Backspace"), "Super": _("Windows key"),
    "Print": _("Print screen"), "size": _("Set terminal size"),
}  # fmt: skip


@require_GET
@page
async def console(request: Any, vmid: int, kind: str = "") -> HttpResponse:
    """Without `kind` the one that the machine has, its screen first."""
    needed = perm(f"/vms/{vmid}", "VM.Console")
    if not await permitted(Call.of(request), needed):
        raise Forbidden(gettext("Requires VM.Console on this guest."))
    machine, _guest = await listed.machine(request, vmid)
    there = ["text"]
    if machine["type"] == "qemu":
        asked = {"node": machine["node"], "vmid": vmid}
        there = kinds_of(await internal_call.ask(request, "GET", "/nodes/{node}/qemu/{vmid}/config", asked))
    kind = kind or there[0]
    if kind not in KINDS:
        raise NotFound(gettext("Page not found."))
    context = {
        "machine": machine, "kind": kind, "keys": [(key, _words(key)) for key in KEYS[kind]],
        "kinds": [{"name": name, "label": KINDS[name]} for name in dict.fromkeys((*there, kind))],
        "name": machine["name"], "url": reverse("console-kind", args=[vmid, kind]),
    }  # fmt: skip
    return _document(request, context)


@require_GET
@page
@needs(perm("/nodes/{name}", "Sys.Console"))
async def shell(request: Any, name: str) -> HttpResponse:
    keys = [(key, _words(key)) for key in KEYS["text"] if key != "size"]
    return _document(request, {"name": name, "kind": "text", "keys": keys, "url": reverse("node-console", args=[name])})


def _document(request: Any, context: Mapping[str, Any]) -> HttpResponse:
    embedded = "embedded" in request.GET
    response = render(request, "consoles/console.html", {**context, "embedded": embedded})
    response.headers["Content-Security-Policy"] = EMBEDDED_POLICY if embedded else POLICY
    if embedded:
        response.headers["X-Frame-Options"] = "SAMEORIGIN"
    return response


async def home(request: Any) -> HttpResponse:
    """The landing page, and the way to a console for who comes by the address that Proxmox VE gives it:
    `/?console=kvm&novnc=1&vmid=100&node=alpha`, or `xtermjs=1`."""
    asked = request.GET
    if asked.get("console") == "shell" and NODE.fullmatch(asked.get("node", "")):
        return HttpResponseRedirect(reverse("node-console", args=[asked["node"]]))
    if asked.get("console") not in ("kvm", "lxc") or not VMID.fullmatch(asked.get("vmid", "")):
        return await landing_page(request)
    kind = "text" if asked.get("xtermjs") == "1" or asked["console"] == "lxc" else "screen"
    return HttpResponseRedirect(reverse("console-kind", args=[int(asked["vmid"]), kind]))


def kinds_of(config: Mapping[str, Any]) -> list[str]:
    """What a machine with these settings has to open; one without anything is told so by its screen."""
    vga = str(config.get("vga", "")).removeprefix("type=")
    has_screen = not vga.startswith(("serial", "none"))
    has_text = any(config.get(f"serial{number}") == "socket" for number in range(4))
    return [name for name, there in (("screen", has_screen), ("text", has_text)) if there] or ["screen"]


def _words(key: str) -> str:
    """As it stands on a keyboard of the page's language."""
    return "+".join(gettext(CAPS.get(part, part)) for part in key.split("+"))
