"""The URLs of the Networks page."""

from __future__ import annotations

from django.urls import path

from datacenter.networks import views
from datacenter.session.page import moved_to

urlpatterns = [
    path("datacenter/networks", views.tab, {"name": views.OVERVIEW}, name="networks"),
    path("datacenter/networks/bridges", moved_to("networks")),
    path("datacenter/networks/check/<str:action>", views.check, name="networks-check"),
    path("datacenter/networks/rollouts/<str:upid>", views.rollout_progress, name="networks-rollout"),
    path("datacenter/networks/<str:name>", views.tab, name="networks-sheet"),
    path("datacenter/networks/<str:name>/<str:action>", views.dialog),
]
