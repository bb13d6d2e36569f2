"""URLs of the shell's menus and of the command palette."""

from __future__ import annotations

from django.urls import path

from datacenter.shell import views

urlpatterns = [
    path("datacenter/palette", views.palette, name="palette"),
    path("datacenter/palette/index", views.palette_index, name="palette-index"),
    path("menus/create", views.create_menu, name="create-menu"),
    path("menus/tags", views.tag_picker),
    path("menus/guests/<int:vmid>/<str:name>", views.guest_section),
]
