"""Endpoints for high availability and the failure simulator."""
