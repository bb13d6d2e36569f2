"""Endpoints for a node's host: settings, hardware, certificates and packages."""
