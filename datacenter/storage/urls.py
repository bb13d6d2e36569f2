"""The URLs of the Storage, Ceph and Images pages."""

from __future__ import annotations

from django.urls import path

from datacenter.session.page import moved_to
from datacenter.storage import ceph, content, library, probes, tables

urlpatterns = [
    *library.PAGE.urls(),
    path("datacenter/storage/images", moved_to("images")),
    path("datacenter/storage/scan/<str:kind>", probes.scan, name="storage-scan"),
    path("datacenter/storage/test/<str:kind>", probes.test, name="storage-test"),
    *tables.PAGE.urls(),
    path("datacenter/ceph", ceph.ceph_page, name="ceph"),
    path("storage/<str:node>/<str:storage>", content.content_page, name="node-storage"),
    path("storage/<str:node>/<str:storage>/<str:action>", content.action),
]
