"""The URLs of the dialogs that create guests."""

from django.urls import path

from datacenter.guest_forms import create

urlpatterns = [
    path("create/vm", create.vm, name="create-vm"),
    path("create/container", create.container, name="create-container"),
    path("create/container/catalog", create.update_catalog, name="update-catalog"),
    path("create/import", create.import_source, name="import-vm"),
    path("create/import/settings", create.import_settings, name="import-settings"),
]
