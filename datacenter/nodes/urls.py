"""The URLs of a node's pages, menu and dialogs."""

from __future__ import annotations

from django.urls import path

from datacenter.api.permission import AUDIT
from datacenter.nodes import actions, capacity, power, views

urlpatterns = [
    *capacity.PAGE.urls(AUDIT),
    path("menus/nodes/<str:name>", views.node_menu, name="node-menu"),
    path("machines/maintenance-plan", actions.maintenance_plan, name="maintenance-plan"),
    path("machines/power-plan", power.plan, name="power-plan"),
    path("nodes/<str:name>", views.node_page, name="node"),
    path("nodes/<str:name>/checks", views.host_checks, name="node-checks"),
    path("nodes/<str:name>/actions/<str:action>", actions.dialog, name="node-action"),
    path("nodes/<str:name>/shell", views.shell_page, name="node-shell"),
    path("nodes/<str:name>/<str:tab>/<str:action>", views.table_dialog),
    path("nodes/<str:name>/<str:tab>", views.node_section, name="node-tab"),
]
