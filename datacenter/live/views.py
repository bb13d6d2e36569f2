"""Explains why a request for the live WebSocket arrived without an upgrade, usually because of a reverse proxy."""

from __future__ import annotations

from django.http import HttpRequest, HttpResponse
from django.utils.translation import gettext
from django.views.decorators.http import require_GET

from datacenter.access import reverse_proxy


@require_GET
async def upgrade_required(request: HttpRequest) -> HttpResponse:
    """`page` is the requesting page's origin. Needs no sign-in: the response only reflects the request."""
    reason = reverse_proxy.changed(request, request.GET.get("page")) or gettext(reverse_proxy.UPGRADE)
    return HttpResponse(reason, status=426, content_type="text/plain; charset=utf-8", headers={"Upgrade": "websocket"})
