"""Endpoints for storages, volumes, physical disks and resource pools."""
