"""The URLs of the Options page."""

from __future__ import annotations

from django.urls import path

from datacenter.api.permission import AUDIT
from datacenter.options.tables import PAGE
from datacenter.session.page import dialog_moved_to

# Release 0.3.0 only stored these options.
_MOVED = ("edit-http_proxy", "edit-tag-style", "edit-user-tag-access", "edit-registered-tags")

urlpatterns = [
    *(
        path(f"datacenter/options/compatibility/{each}", dialog_moved_to(f"/datacenter/options/options/{each}"))
        for each in _MOVED
    ),
    *PAGE.urls(AUDIT),
]
