"""The URLs of the Storage and Images pages."""

from __future__ import annotations

from django.urls import path

from datacenter.session.page import moved_to
from datacenter.sheet_urls import sheet_urls
from datacenter.storage import content, views

urlpatterns = [
    *sheet_urls(views.IMAGES),
    path("datacenter/storage/images", moved_to("images")),
    *sheet_urls(views.ROOM),
    path("storage/<str:node>/<str:storage>", content.content_page, name="node-storage"),
    path("storage/<str:node>/<str:storage>/<str:act>", content.act),
]
