"""The URLs of the Storage and Images pages."""

from __future__ import annotations

from django.urls import path

from datacenter.session.page import moved_to
from datacenter.storage import content, views

urlpatterns = [
    path("datacenter/images", views.images_page, name="images"),
    path("datacenter/images/<str:name>", views.images_page, name="images-sheet"),
    path("datacenter/images/<str:name>/<str:act>", views.images_act),
    path("datacenter/storage", views.storage_page, name="storage"),
    path("datacenter/storage/images", moved_to("images")),
    path("datacenter/storage/<str:name>", views.storage_page, name="storage-sheet"),
    path("datacenter/storage/<str:name>/<str:act>", views.act),
    path("storage/<str:node>/<str:storage>", content.content_page, name="node-storage"),
    path("storage/<str:node>/<str:storage>/<str:act>", content.act),
]
