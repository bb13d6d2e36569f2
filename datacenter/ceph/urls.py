"""The URLs and tabs of the Ceph section. Its views are imported for their first request."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from importlib import import_module
from typing import Any

from django.http import HttpRequest, HttpResponse
from django.urls import path
from django.utils.translation import gettext_noop as _

View = Callable[..., Coroutine[Any, Any, HttpResponse]]

TABS = {
    "overview": _("Overview"),
    "osds": _("OSDs"),
    "services": _("Services"),
    "pools": _("Pools"),
    "configuration": _("Configuration"),
    "log": _("Log"),
}


def _view(name: str) -> View:
    loaded: View | None = None

    async def view(request: HttpRequest, **arguments: Any) -> HttpResponse:
        nonlocal loaded
        if loaded is None:
            loaded = vars(await asyncio.to_thread(import_module, "datacenter.ceph.views"))[name]
        return await loaded(request, **arguments)

    return view


urlpatterns = [
    path("datacenter/ceph", _view("ceph_page"), name="ceph"),
    path("datacenter/ceph/charts", _view("charts"), name="ceph-charts"),
    path("datacenter/ceph/charts/<str:storage>", _view("charts"), name="ceph-charts"),
    path("datacenter/ceph/history", _view("history"), name="ceph-history"),
    path("datacenter/ceph/history/<str:storage>", _view("history"), name="ceph-history"),
    path("datacenter/ceph/osds/menu", _view("osd_menu"), name="ceph-osd-menu"),
    path("datacenter/ceph/configuration/settings", _view("settings"), name="ceph-settings"),
    path("datacenter/ceph/log/lines", _view("log"), name="ceph-log"),
    path("datacenter/ceph/<str:tab>", _view("ceph_page"), name="ceph-tab"),
    path("datacenter/ceph/<str:name>/<str:action>", _view("dialog")),
    path("datacenter/ceph/<str:name>/<str:action>/review", _view("review")),
]
