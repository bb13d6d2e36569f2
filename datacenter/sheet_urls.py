"""The views and URLs that all pages made of sheets have in common."""

from __future__ import annotations

from django.urls import URLPattern, path
from django.views.decorators.http import require_GET, require_http_methods

from datacenter.api.permission import Permission
from datacenter.pages import needs
from datacenter.session.page import View, page
from datacenter.sheets.tab import Room


def sheet_urls(room: Room, permission: Permission | None = None, dialog: View | None = None) -> list[URLPattern]:
    """The page, each of its sheets, and their dialogs. `dialog` replaces the last view and does its own checks."""

    def guarded(view: View) -> View:
        return page(needs(permission)(view) if permission else view)

    first = next(iter(room.sheets))
    show = require_GET(guarded(room.page))
    dialog = dialog or require_http_methods(["GET", "POST"])(guarded(room.act))
    return [
        path(f"datacenter/{room.tab}", show, {"name": first}, name=room.tab),
        path(f"datacenter/{room.tab}/<str:name>", show, name=room.address),
        path(f"datacenter/{room.tab}/<str:name>/<str:act>", dialog),
    ]
