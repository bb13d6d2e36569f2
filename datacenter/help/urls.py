"""The URLs of the manual and of the Help links."""

from __future__ import annotations

from django.urls import path

from datacenter.help import views

urlpatterns = [
    path("manual", views.open_section),
    path("manual/", views.open_section),
    path("manual/for", views.open_section, name="help"),
    path("manual/<path:name>", views.manual_file, name="manual"),
]
