"""The URLs of a node's pages, menu and dialogs."""

from __future__ import annotations

from django.urls import path

from datacenter.nodes import actions, views

urlpatterns = [
    path("menus/nodes/<str:name>", views.node_menu, name="node-menu"),
    path("machines/maintenance-plan", actions.maintenance_plan, name="maintenance-plan"),
    path("nodes/<str:name>", views.node_page, name="node"),
    path("nodes/<str:name>/checks", views.host_checks, name="node-checks"),
    path("nodes/<str:name>/actions/<str:act>", actions.dialog, name="node-action"),
    path("nodes/<str:name>/disks", views.disks_page, name="node-disks"),
    path("nodes/<str:name>/disks/<str:act>", views.disk_dialog),
    path("nodes/<str:name>/<str:tab>", views.node_section, name="node-tab"),
]
