"""Endpoints for VMs and containers."""
