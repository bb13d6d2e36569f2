"""The URLs of the Guests page, of each guest's page and of its console."""

from __future__ import annotations

from django.urls import path

from datacenter.consoles import views as consoles
from datacenter.machines import bulk, guest_page, migration, views

urlpatterns = [
    path("datacenter/machines", views.guests_page, name="machines"),
    path("datacenter/machines/many/<str:name>", bulk.dialog, name="machines-many"),
    path("datacenter/machines/<str:name>", views.table_page, name="machines-sheet"),
    path("datacenter/machines/<str:name>/<str:action>", views.dialog),
    path("menus/guests/<int:vmid>", guest_page.menu, name="guest-menu"),
    path("machines/startable", views.startable, name="startable-guests"),
    path("machines/migration-plan", migration.plan, name="migration-plan"),
    path("machines/<int:vmid>", guest_page.guest_page, name="machine"),
    path("machines/<int:vmid>/screenshot", guest_page.screenshot, name="machine-screenshot"),
    path("machines/<int:vmid>/os", guest_page.operating_system, name="machine-os"),
    path("machines/<int:vmid>/life/<str:name>", guest_page.action_dialog),
    path("machines/<int:vmid>/<str:name>", guest_page.guest_page, name="machine-tab"),
    path("machines/<int:vmid>/<str:name>/<str:action>", guest_page.section_dialog),
    path("consoles/<int:vmid>", consoles.console, name="console"),
    path("consoles/<int:vmid>/<str:kind>", consoles.console, name="console-kind"),
]
