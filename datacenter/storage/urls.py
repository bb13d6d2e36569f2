"""The URLs of the Storage and Images pages."""

from __future__ import annotations

from django.urls import path

from datacenter.session.page import moved_to
from datacenter.storage import library, probes, tables, views

urlpatterns = [
    *library.PAGE.urls(),
    path("datacenter/storage/images", moved_to("images")),
    path("datacenter/storage/scan/<str:kind>", probes.scan, name="storage-scan"),
    path("datacenter/storage/test/<str:kind>", probes.test, name="storage-test"),
    *tables.PAGE.urls(),
    path("storage/<str:node>/<str:storage>", views.storage_page, name="node-storage"),
    path("storage/<str:node>/<str:storage>/remove", views.dialog, {"tab": "volumes", "action": "remove"}),
    path("storage/<str:node>/<str:storage>/delete-disk", views.dialog, {"tab": "volumes", "action": "delete-disk"}),
    path("storage/<str:node>/<str:storage>/<str:tab>", views.storage_page, name="storage-tab"),
    path("storage/<str:node>/<str:storage>/<str:tab>/<str:action>", views.dialog),
]
