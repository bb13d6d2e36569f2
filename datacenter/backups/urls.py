"""The addresses of these pages."""

from __future__ import annotations

from django.urls import path

from datacenter.api.permission import AUDIT
from datacenter.backups import previews, views

urlpatterns = [
    path("datacenter/backup/next-runs", previews.next_runs, name="backup-next-runs"),
    path("datacenter/backup/retention", previews.retention, name="backup-retention"),
    path("datacenter/backup/pruning", previews.pruning, name="backup-pruning"),
    path("datacenter/backup/files", views.files, name="backup-files"),
    path("datacenter/backup/picture", views.picture, name="backup-picture"),
    *views.PAGE.urls(AUDIT, dialog=views.action),
]
