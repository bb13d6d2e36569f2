"""The URLs of the Networks page."""

from __future__ import annotations

from django.urls import path

from datacenter.networks import views
from datacenter.session.page import moved_to

urlpatterns = [
    path("datacenter/networks", views.networks_page, name="networks"),
    path("datacenter/networks/<str:name>", views.networks_page, name="networks-sheet"),
    path("datacenter/networks/<str:name>/<str:act>", views.act),
    path("datacenter/machines/bridges", moved_to("networks")),
]
