"""Storages on a node: their status, their volumes, uploads, downloads and resource pools."""
