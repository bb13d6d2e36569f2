"""Endpoints for backups, backup jobs and replication."""
