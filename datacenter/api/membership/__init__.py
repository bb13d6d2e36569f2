"""Endpoints that create a cluster and change its members, links and votes."""
