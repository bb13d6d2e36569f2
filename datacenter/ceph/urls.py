"""The URLs of the Ceph section."""

from __future__ import annotations

from django.urls import path

from datacenter.ceph import views

urlpatterns = [
    path("datacenter/ceph", views.ceph_page, name="ceph"),
    path("datacenter/ceph/charts", views.charts, name="ceph-charts"),
    path("datacenter/ceph/charts/<str:storage>", views.charts, name="ceph-charts"),
    path("datacenter/ceph/history", views.history, name="ceph-history"),
    path("datacenter/ceph/history/<str:storage>", views.history, name="ceph-history"),
    path("datacenter/ceph/osds/menu", views.osd_menu, name="ceph-osd-menu"),
    path("datacenter/ceph/configuration/settings", views.settings, name="ceph-settings"),
    path("datacenter/ceph/log/lines", views.log, name="ceph-log"),
    path("datacenter/ceph/<str:tab>", views.ceph_page, name="ceph-tab"),
    path("datacenter/ceph/<str:name>/<str:action>", views.dialog),
    path("datacenter/ceph/<str:name>/<str:action>/review", views.review),
]
