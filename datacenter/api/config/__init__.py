"""Endpoints for the configuration store and the cluster-wide settings."""
