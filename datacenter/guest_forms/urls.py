"""The URLs of the dialogs that create guests."""

from django.urls import path

from datacenter.guest_forms import create

urlpatterns = [
    path("create/vm", create.vm, name="create-vm"),
    path("create/container", create.container, name="create-container"),
]
