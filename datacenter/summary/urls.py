"""The URLs of the Summary."""

from __future__ import annotations

from django.urls import path

from datacenter.summary import views

urlpatterns = [
    path("datacenter/summary", views.summary_page, name="summary"),
    path("datacenter/summary/checklist/dismiss", views.dismiss_checklist, name="summary-dismiss"),
    path("datacenter/summary/events", views.recent_events, name="summary-events"),
    path("datacenter/summary/history", views.history, name="summary-history"),
    path("datacenter/summary/map", views.guest_map, name="summary-map"),
]
