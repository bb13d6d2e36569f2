"""Endpoints for authentication, users, tokens, realms and permissions."""
